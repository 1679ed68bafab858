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
    public T Deserialize<T>(ReadOnlyMemory<byte> payload)
    {
        T value = Activator.CreateInstance<T>();
        AsMessage(value).MergeFrom(payload.Span);
        return value;
    }

    private static IMessage AsMessage<T>(T value) =>
        value as IMessage ?? throw new ArgumentException($"{typeof(T).Name} is not a Protobuf message.", nameof(value));
}
