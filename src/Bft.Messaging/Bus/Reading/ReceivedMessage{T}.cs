using System.Text.Json.Serialization.Metadata;

namespace Bft.Messaging;

/// <summary>A verified message with the value in its payload.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class ReceivedMessage<T> : ReceivedMessage
{
    private readonly T? _value;

    private ReceivedMessage(ReceivedMessage message, T? value, MessageError? error)
        : base(message, error) => _value = value;

    /// <summary>The value. Check <see cref="ReceivedMessage.Error"/> first.</summary>
    /// <exception cref="InvalidOperationException">The message has an error.</exception>
    public T Value => Error is null ? _value! : throw new InvalidOperationException($"The message {Position} has no value. {Error.Description}");

    internal static ReceivedMessage<T> Of(ReceivedMessage message) => Of(message, type: null);

    internal static ReceivedMessage<T> Of(ReceivedMessage message, JsonTypeInfo<T>? type)
    {
        MessageError? error = Values.Read(message, out T? value, type);
        return new ReceivedMessage<T>(message, value, error);
    }
}
