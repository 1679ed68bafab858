using System.Diagnostics.CodeAnalysis;
using Google.Protobuf;

namespace Bft.Messaging;

/// <summary>Sends the classes that the Protobuf compiler generates, in Protobuf's binary format.</summary>
public sealed class ProtobufMessageSerializer : IMessageSerializer
{
    private ProtobufMessageSerializer()
    {
    }

    /// <summary>The only instance.</summary>
    public static ProtobufMessageSerializer Default { get; } = new();

    /// <inheritdoc/>
    public string ContentType => "application/protobuf";

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Serialize<T>(T value) => AsMessage(value).ToByteArray();

    /// <inheritdoc/>
    /// <exception cref="InvalidDataException">The payload has fields, but none that the type knows.</exception>
    [UnconditionalSuppressMessage("Trimming", "IL2091", Justification = "A generated class's parser keeps its constructor.")]
    public T Deserialize<T>(ReadOnlyMemory<byte> payload)
    {
        T value = Activator.CreateInstance<T>();
        IMessage message = AsMessage(value);
        message.MergeFrom(payload.Span);

        // Unknown fields are kept and count towards the size, so only a second reading shows whether there are others.
        return message.CalculateSize() > 0 && message.Descriptor.Parser.WithDiscardUnknownFields(true).ParseFrom(payload.Span).CalculateSize() == 0
            ? throw new InvalidDataException($"The payload has none of the fields of {message.Descriptor.FullName}.")
            : value;
    }

    private static IMessage AsMessage<T>(T value) =>
        value as IMessage ?? throw new ArgumentException($"{typeof(T).Name} is not a Protobuf message.", nameof(value));
}
