namespace Bft.Messaging;

/// <summary>Converts values to payloads and back. Implement it for a format other than JSON and Protobuf.</summary>
public interface IMessageSerializer
{
    /// <summary>The content type that messages in this format are sent with.</summary>
    string ContentType { get; }

    /// <summary>Returns the payload for a value.</summary>
    ReadOnlyMemory<byte> Serialize<T>(T value);

    /// <summary>Returns the value in a payload. The payload is another party's, so any exception affects only that message.</summary>
    T Deserialize<T>(ReadOnlyMemory<byte> payload);
}
