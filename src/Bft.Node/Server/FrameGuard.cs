using System.Buffers;
using System.IO.Pipelines;

namespace Bft.Node;

/// <summary>Reads along, under TLS, in the frames of one HTTP/2 connection, and ends it when it sends what only an abuser sends.</summary>
/// <remarks>
/// Kestrel answers resets, pings, settings and empty frames for as long as they come, and buffers up to a window of every body whether or not
/// anybody will read it. Here each frame but a filled DATA frame costs a token, and body bytes are counted where they arrive. Frames are told by
/// their 9 bytes of head; whether they are legal is for Kestrel to say.
/// </remarks>
internal sealed class FrameGuard(PipeReader inner, ConnectionState state, EdgeLimits limits) : TappedReader(inner)
{
    /// <summary>A DATA frame below this is not worth its head. Unit: bytes.</summary>
    public const int TinyData = 32;

    private const int PrefaceLength = 24;

    /// <summary>What Kestrel's settings announce (SETTINGS_MAX_FRAME_SIZE). Unit: bytes.</summary>
    private const int FrameBytesMax = 16 * 1024;

    private readonly byte[] _head = new byte[Http2FrameHead.Length];
    private readonly FrameBudget _budget = new(limits);
    private int _headLength;
    private (int Stream, int Length)? _padded; // a DATA frame whose first byte, the length of its padding, is due
    private long _skip = PrefaceLength;

    protected override void OnArrived(in ReadOnlySequence<byte> bytes)
    {
        foreach (ReadOnlyMemory<byte> segment in bytes)
        {
            Walk(segment.Span);
        }
    }

    protected override void OnTaken(long taken, long left)
    {
    }

    private void Walk(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            if (_padded is var (stream, length))
            {
                // Padding uses the caller's credit, and nobody reads it.
                int padding = Math.Min(length, 1 + bytes[0]);
                _padded = null;
                state.OnTaken(stream, padding);
                state.Grant(stream, padding);
            }

            if (_skip > 0)
            {
                int skipped = (int)Math.Min(_skip, bytes.Length);
                _skip -= skipped;
                bytes = bytes[skipped..];
                continue;
            }

            int copied = Math.Min(Http2FrameHead.Length - _headLength, bytes.Length);
            bytes[..copied].CopyTo(_head.AsSpan(_headLength));
            _headLength += copied;
            bytes = bytes[copied..];
            if (_headLength == Http2FrameHead.Length)
            {
                _headLength = 0;
                OnFrame(Http2FrameHead.Read(_head));
            }
        }
    }

    private void OnFrame(Http2FrameHead head)
    {
        (int length, Http2FrameType type, _, int stream) = head;
        _skip = length;
        if (type == Http2FrameType.Data && length <= FrameBytesMax) // a longer one ends the connection, and in Kestrel's way
        {
            state.OnBody(stream, length);
            _padded = length > 0 && head.IsPadded ? (stream, length) : null;
        }
        else if (type == Http2FrameType.ResetStream)
        {
            state.End(stream);
        }
        else if (type == Http2FrameType.Ping && head.IsAck)
        {
            // Kestrel pings only a silent caller, so this is the answer to our own.
            state.RoundTrips.OnAnswer();
        }
        else if (type == Http2FrameType.WindowUpdate)
        {
            state.WindowUpdates.Count(stream);
        }

        bool isFilled = type == Http2FrameType.Data && length >= TinyData + (_padded is null ? 0 : byte.MaxValue);
        if (!isFilled && !_budget.TryTake(state.IsKnown, state.Windows?.FilledFrames ?? 0, state.Time.MonotonicMs))
        {
            state.Expel("sent too many HTTP/2 frames without content");
        }
    }
}
