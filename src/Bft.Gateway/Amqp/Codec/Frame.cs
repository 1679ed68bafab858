using System.Buffers;
using System.Buffers.Binary;

namespace Bft.Gateway.Amqp;

internal enum FrameType : byte
{
    Method = 1,
    Header = 2,
    Body = 3,
    Heartbeat = 8,
}

/// <summary>One frame from a client. The payload is a copy, so a message may keep it.</summary>
internal readonly record struct Frame(FrameType Type, ushort Channel, ReadOnlyMemory<byte> Payload)
{
    public const int HeadBytes = 7;
    public const int OverheadBytes = HeadBytes + 1;
    public const byte End = 0xCE;
    public const int BytesMin = 4096;
    public const int BytesMax = 128 * 1024;
    public const ushort BasicClass = 60;

    public static ReadOnlySpan<byte> ProtocolHeader => "AMQP\0\0\t\u0001"u8;

    /// <summary>Takes the next frame off the input, or returns null if it has not arrived whole.</summary>
    /// <exception cref="AmqpException">The frame is invalid. An oversized one is refused by its first seven bytes.</exception>
    public static Frame? TryRead(ref ReadOnlySequence<byte> input, int bytesMax)
    {
        // Slicing a sequence is slow, and nearly every frame lies within one segment.
        ReadOnlySpan<byte> first = input.FirstSpan;
        if (first.Length < HeadBytes && input.Length < HeadBytes)
        {
            return null;
        }

        ReadOnlySpan<byte> head = first.Length < HeadBytes ? input.Slice(0, HeadBytes).ToArray() : first[..HeadBytes];
        FrameType type = (FrameType)head[0];
        uint size = BinaryPrimitives.ReadUInt32BigEndian(head[3..]);
        if (type is not (FrameType.Method or FrameType.Header or FrameType.Body or FrameType.Heartbeat))
        {
            throw AmqpException.Malformed($"the frame type {head[0]} is unknown");
        }

        // Some clients leave the frame's own eight bytes out of the limit, and RabbitMQ allows that.
        if (size > bytesMax)
        {
            throw AmqpException.Malformed($"a frame of {size} bytes is larger than the agreed {bytesMax}");
        }

        int end = (int)size + OverheadBytes;
        if (first.Length < end && input.Length < end)
        {
            return null;
        }

        byte[] rest = first.Length < end ? input.Slice(HeadBytes, size + 1).ToArray() : first[HeadBytes..end].ToArray();
        input = input.Slice(end);
        return rest[^1] == End
            ? new Frame(type, BinaryPrimitives.ReadUInt16BigEndian(head[1..]), rest.AsMemory(..^1))
            : throw AmqpException.Malformed("a frame lacks its end marker");
    }
}
