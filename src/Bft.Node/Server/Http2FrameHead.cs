using System.Buffers.Binary;

namespace Bft.Node;

/// <summary>The types of HTTP/2 frame that a witness looks at (RFC 9113, section 6).</summary>
internal enum Http2FrameType : byte
{
    Data = 0,
    Headers = 1,
    ResetStream = 3,
    Settings = 4,
    Ping = 6,
    WindowUpdate = 8,
    Continuation = 9,
}

/// <summary>The nine bytes before the payload of an HTTP/2 frame (RFC 9113, section 4.1).</summary>
internal readonly record struct Http2FrameHead(int PayloadLength, Http2FrameType Type, byte Flags, int Stream)
{
    public const int Length = 9;

    public bool IsAck => (Flags & 1) != 0;

    public bool EndsHeaders => (Flags & 4) != 0;

    public bool IsPadded => (Flags & 8) != 0;

    public static Http2FrameHead Read(ReadOnlySpan<byte> head) => new(
        BinaryPrimitives.ReadInt32BigEndian(head) >>> 8,
        (Http2FrameType)head[3],
        head[4],
        BinaryPrimitives.ReadInt32BigEndian(head[5..]) & int.MaxValue);

    public void Write(Span<byte> head)
    {
        BinaryPrimitives.WriteInt32BigEndian(head, (PayloadLength << 8) | (byte)Type);
        head[4] = Flags;
        BinaryPrimitives.WriteInt32BigEndian(head[5..], Stream);
    }
}
