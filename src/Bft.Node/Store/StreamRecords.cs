using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;

namespace Bft.Node;

/// <summary>A stream as a checkpoint has it.</summary>
internal sealed record StoredStream(StreamHeader Header, StreamIndex Index, Sequence Floor, StreamTip? Tip)
{
    public Holes Bodiless { get; init; } = Holes.None;
}

/// <summary>Heads of a checkpoint's streams, as bytes (S2).</summary>
internal static class StreamRecords
{
    private const byte NoTip = 0;
    private const byte UnsignedTip = 1;
    private const byte SignedTip = 2;

    /// <param name="log">All of it is durable.</param>
    /// <param name="snapshot">Takes the pages that are to be written.</param>
    public static byte[] Stream(StreamLog log, Snapshot snapshot)
    {
        StreamTip? tip = log.TipInMemory;
        byte[] slots = log.Index.Slots.Write(snapshot);
        byte[] certificates = log.Index.Certificates.Write(snapshot);
        int holesLength = log.Bodiless.Count == 0 ? 0 : log.Bodiless.Length + log.Index.Holes.Length;
        byte[] bytes = new byte[PublicKey.Length + Incarnation.Length + 2 + log.Header.Topic.Length + 8 + 8 + 1 + (tip is null ? 0 : Digest.Length)
            + (2 * 4) + slots.Length + certificates.Length + holesLength];
        StatementWriter writer = new(bytes);
        writer.Bytes(WitnessRecords.Header(log.Header));
        writer.U64(log.Index.First.Value);
        writer.U64(log.Planned.Floor.Value); // durable by now, and above the end while S3 skips bodies
        writer.U8(tip is null ? NoTip : tip.IsSigned ? SignedTip : UnsignedTip);
        if (tip is not null)
        {
            writer.Digest(tip.Digest);
        }

        writer.U32((uint)slots.Length);
        writer.U32((uint)certificates.Length);
        writer.Bytes(slots);
        writer.Bytes(certificates);
        if (holesLength > 0)
        {
            log.Bodiless.Write(ref writer);
            log.Index.Holes.Write(ref writer);
        }

        return bytes;
    }

    /// <exception cref="CheckpointLostException">A page cannot be read.</exception>
    public static StoredStream? TryStream(ClusterId cluster, ReadOnlySpan<byte> head, PageReader pages)
    {
        StatementReader reader = new(head);
        PublicKey publisher = reader.PublicKey();
        Incarnation incarnation = reader.Incarnation();
        Topic topic = reader.Topic();
        Sequence first = reader.Sequence();
        Sequence floor = reader.Sequence();
        int tipKind = reader.U8();
        Digest tipDigest = tipKind == NoTip ? default : reader.Digest();
        int slotsLength = reader.Count(head.Length);
        int certificatesLength = reader.Count(head.Length);
        ReadOnlySpan<byte> slotBytes = reader.Bytes(slotsLength);
        ReadOnlySpan<byte> certificateBytes = reader.Bytes(certificatesLength);
        bool hasHoles = !reader.IsComplete;
        Holes? bodiless = hasHoles ? Holes.TryRead(ref reader, head.Length) : Holes.None;
        Holes? holes = hasHoles ? Holes.TryRead(ref reader, head.Length) : Holes.None;
        if (!reader.IsComplete || bodiless is null || holes is null || holes.CountBelow(first) > 0
            || IndexRows<StoredSlot>.TryRead(slotBytes, pages) is not { } slots
            || IndexRows<StoredCertificate>.TryRead(certificateBytes, pages) is not { } certificates)
        {
            return null;
        }

        StreamIndex index = new(first, slots, certificates) { Holes = holes };
        pages.Check(index, floor, StreamLog.StatementLengthIn(topic));

        // The tip ends the last range, whose certificate is its proof.
        bool isWhole = tipKind <= SignedTip && index.First <= floor
            && (tipKind == NoTip ? index.End == Sequence.Zero : index.Certificates.Count > 0 && index.Certificates[index.Certificates.Count - 1].Top + 1 == index.End.Value);
        return isWhole
            ? new StoredStream(
                new StreamHeader(cluster, publisher, topic, incarnation), index, floor, tipKind == NoTip ? null : new StreamTip(index.End.Preceding, tipDigest, tipKind == SignedTip, null))
            {
                Bodiless = bodiless,
            }
            : null;
    }
}
