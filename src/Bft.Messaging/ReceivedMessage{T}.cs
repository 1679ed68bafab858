using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>A verified message with the value in its payload.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class ReceivedMessage<T> : ReceivedMessage
{
    private const int DescriptionLengthMax = 300;

    private readonly T? _value;

    private ReceivedMessage(ReceivedMessage message, T? value, MessageError? error)
        : base(message, error) => _value = value;

    /// <summary>The value. Check <see cref="ReceivedMessage.Error"/> first.</summary>
    /// <exception cref="InvalidOperationException">The message has an error.</exception>
    public T Value => Error is null ? _value! : throw new InvalidOperationException($"The message {Position} has no value. {Error.Description}");

    internal static ReceivedMessage<T> Of(ReceivedMessage message, IMessageSerializer serializer)
    {
        try
        {
            return new ReceivedMessage<T>(message, message.Error is null ? serializer.Deserialize<T>(message.Payload) : default, message.Error);
        }
        catch (Exception cause) when (cause is not OutOfMemoryException)
        {
            string detail = PlainText.Escape(cause.Message[..Math.Min(cause.Message.Length, DescriptionLengthMax)]);
            return new ReceivedMessage<T>(message, default, new MessageError(
                MessageErrorKind.NotDeserializable, $"The payload is not a {typeof(T).Name} in {serializer.ContentType}: {detail}", cause));
        }
    }
}
