using System.Buffers.Text;
using System.Text;
using System.Text.Unicode;

namespace Bft.Bench.Peers;

/// <summary>One batch of JetStream's fast ingest (ADR-50), in which one acknowledgement counts for many messages.</summary>
/// <param name="prefix">Of the reply subjects.</param>
/// <param name="first">The messages that the stream had before. It also names the batch.</param>
/// <param name="window">The most messages in flight.</param>
internal sealed class FastIngest(string prefix, long first, int window)
{
    /// <summary>The server is asked for this many acknowledgements in a window, so that the publisher never runs dry.</summary>
    private const int AcksPerWindow = 4;

    private readonly byte[] _start = Encoding.ASCII.GetBytes(
        FormattableString.Invariant($"{prefix}.b{first}.{Math.Clamp(window / AcksPerWindow, 1, ushort.MaxValue)}.fail."));

    private readonly byte[] _subject = new byte[128];
    private long _sent;

    private enum Operation
    {
        Start = 0,
        Append = 1,
        EndWithoutMessage = 3,
    }

    public bool IsEmpty => _sent == 0;

    /// <summary>Returns the reply subject of the next message, until the next call.</summary>
    public ReadOnlySpan<byte> Next() => SubjectFor(IsEmpty ? Operation.Start : Operation.Append);

    /// <summary>Returns the reply subject that ends the batch, and has the rest acknowledged.</summary>
    public ReadOnlySpan<byte> End() => SubjectFor(Operation.EndWithoutMessage);

    /// <summary>Returns the messages of the stream that a reply confirms, or null if it confirms none.</summary>
    /// <remarks>A flow acknowledgement counts from the start of the batch, and the last one from that of the stream.</remarks>
    public long? AckedBy(ReadOnlySpan<byte> reply)
    {
        ReadOnlySpan<byte> key = "\"seq\":"u8;
        int at = reply.IndexOf(key);
        if (at < 0 || !Utf8Parser.TryParse(reply[(at + key.Length)..], out long sequence, out _) || reply.IndexOf("\"error\""u8) >= 0)
        {
            return null;
        }

        return reply.IndexOf("\"type\":\"ack\""u8) >= 0 ? first + sequence : reply.IndexOf("\"type\""u8) < 0 ? sequence : null;
    }

    private ReadOnlySpan<byte> SubjectFor(Operation operation)
    {
        _start.CopyTo(_subject, 0);
        Utf8.TryWrite(_subject.AsSpan(_start.Length), $"{++_sent}.{(int)operation}.$FI", out int written);
        return _subject.AsSpan(0, _start.Length + written);
    }
}
