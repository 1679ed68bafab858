using System.Buffers;
using Bft.Crypto;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>The call is alive. Layout of the digests: docs/design/wire.md.</summary>
/// <param name="TipsDigest">Over the stored tips that the call has shown or should have shown, so that a hidden stream shows (R4, W8). Null when it is not told.</param>
/// <param name="OffendersDigest">In an exchange: over the keys that the sender has evidence about (W8, W10). Null when it is not told.</param>
internal sealed record HeartbeatFrame(Digest? TipsDigest = null, Digest? OffendersDigest = null)
    : IPublishReply, ISubscribeReply, IExchangeRequest, IFetchReply, ITunnelReply
{
    /// <summary>A witness that waits for its object store says so at this interval.</summary>
    internal const int StoreWaitMs = 250;

    internal const int DirectoryBytesMax = 4_000_000;

    private const ulong CountedBytesMax = 1 << 20;

    /// <summary>
    /// Is set while the next frame waits for the witness's object store, to the bytes that the store has sent since the
    /// last such heartbeat. Nothing proves it.
    /// </summary>
    public ulong? StoreBytes { get; init; }

    /// <summary>The part of <see cref="StoreBytes"/> that a reader counts, so that no claim can overflow a sum.</summary>
    internal long? CountedStoreBytes => StoreBytes is { } bytes ? (long)Math.Min(bytes, CountedBytesMax) : null;

    /// <summary>A3: the number of a question about the directory, or 0. It is null from a witness that answers none.</summary>
    internal ulong? Question { get; init; }

    /// <summary>The number of the question that this answers, or 0.</summary>
    internal ulong Answer { get; init; }

    /// <summary>The digest of the asker's slots of the directory, or the slots of the answer.</summary>
    internal ReadOnlyMemory<byte> Directory { get; init; }

    FrameKind IFrame.Kind => FrameKind.Heartbeat;

    void IFrame.Write(ref FieldWriter writer)
    {
        if (TipsDigest is { } tips)
        {
            writer.Digest(1, tips);
        }

        if (OffendersDigest is { } offenders)
        {
            writer.Digest(2, offenders);
        }

        if (StoreBytes is { } storeBytes)
        {
            writer.PresentNumber(3, storeBytes);
        }

        if (Question is { } question)
        {
            writer.PresentNumber(4, question);
        }

        writer.Number(5, Answer);
        writer.Bytes(6, Directory.Span);
    }

    internal static HeartbeatFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> tips = default, offenders = default, directory = default;
        ulong? storeBytes = null, question = null;
        ulong answer = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref tips) || reader.Bytes(2, ref offenders) || reader.Number(3, ref storeBytes)
                || reader.Number(4, ref question) || reader.Number(5, ref answer) || reader.Bytes(6, ref directory);
        }

        return reader.IsWhole && tips.TryOptionalDigest(out Digest? ofTips) && offenders.TryOptionalDigest(out Digest? ofOffenders)
            && directory.TryOptional(1, DirectoryBytesMax, out ReadOnlyMemory<byte> slots)
            ? new HeartbeatFrame(ofTips, ofOffenders) { StoreBytes = storeBytes, Question = question, Answer = answer, Directory = slots }
            : null;
    }
}
