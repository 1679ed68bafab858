using System.Text.Json.Serialization.Metadata;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Converts between values and messages, with the settings of a bus.</summary>
internal static class Values
{
    private const int DescriptionLengthMax = 300;

    public static Message Write<T>(MessageBus bus, T value)
    {
        IMessageSerializer serializer = bus.Options.SerializerFor<T>();
        return new Message(serializer.Serialize(value)) { ContentType = serializer.ContentType };
    }

    public static T Get<T>(ReceivedMessage message, JsonTypeInfo<T>? type)
    {
        ArgumentNullException.ThrowIfNull(message);
        if (Read(message, out T? value, type) is not { } error)
        {
            return value!;
        }

        string sender = PlainText.Escape(message.SenderName ?? message.Sender.ToString());
        throw error.Kind == MessageErrorKind.RequestFailed
            ? new RequestFailedException($"{error.Description} (answered by {sender})", message)
            : new InvalidMessageException($"The message {message.Position} from {sender} has no value. {error.Description}", error);
    }

    /// <summary>Returns why the message has no such value, or null.</summary>
    /// <exception cref="IOException">The parts of a large message cannot be read, which is not the message's fault.</exception>
    public static MessageError? Read<T>(ReceivedMessage message, out T? value, JsonTypeInfo<T>? type = null)
    {
        value = default;
        BusOptions options = message.Bus.Options;
        if ((message.Error ?? WhyWithoutValue(message, options)) is { } error)
        {
            return error;
        }

        IMessageSerializer serializer = type is null ? options.SerializerFor<T>() : JsonMessageSerializer.Default;
        ReadOnlyMemory<byte> content = message.IsLarge ? ContentOf(message) : message.Payload;
        try
        {
            value = type is not null ? JsonMessageSerializer.Deserialize(content, type, options.RequireAllMembers)
                : serializer is JsonMessageSerializer json ? json.Deserialize<T>(content, options.RequireAllMembers)
                : serializer.Deserialize<T>(content);
            return null;
        }
        catch (Exception cause) when (cause is not OutOfMemoryException)
        {
            return new MessageError(
                MessageErrorKind.NotDeserializable, $"The payload is not a {typeof(T).Name} in {serializer.ContentType}: {Shown(cause.Message)}", cause);
        }
    }

    /// <summary>Protobuf would read the text of a failure or the empty payload of a deletion as a value.</summary>
    private static MessageError? WhyWithoutValue(ReceivedMessage message, BusOptions options) =>
        message.Envelope.IsFailure ? new(MessageErrorKind.RequestFailed, $"The request failed: {Shown(message.GetText())}")
        : message.Envelope.IsDelete ? new(MessageErrorKind.NotDeserializable, "The message deletes its key, so it has no value.")
        : message.IsLarge && message.Length > options.LargeValueBytesMax ? new(MessageErrorKind.NotDeserializable, FormattableString.Invariant(
            $"The large message has {message.Length} bytes, and BusOptions.LargeValueBytesMax allows {options.LargeValueBytesMax}."))
        : null;

    private static byte[] ContentOf(ReceivedMessage message)
    {
        byte[] bytes = new byte[message.Length]; // bound: LargeValueBytesMax
        using Stream content = message.OpenRead();
        content.ReadExactly(bytes);
        return bytes;
    }

    private static string Shown(string text) => PlainText.Escape(text[..Math.Min(text.Length, DescriptionLengthMax)]);
}
