using Bft.Protocol.Verification;

namespace Bft.Protocol;

/// <summary>The size limits of a cluster: the <c>limits</c> section of cluster.yaml.</summary>
/// <remarks>They are part of the cluster id, so that all witnesses and clients accept the same batches.</remarks>
public sealed record ClusterLimits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    public static ClusterLimits Default { get; } = new();

    /// <summary>The maximum size of a batch's body, in bytes.</summary>
    /// <value>From 64 KiB to 16 MiB. The default is 4 MiB.</value>
    public int BatchBytesMax { get; init; } = 4 * MiB;

    /// <summary>
    /// The maximum size of an encoded message, in bytes, including its key, headers and length fields.
    /// </summary>
    /// <value>
    /// From 1 KiB to <see cref="BatchBytesMax"/> minus <see cref="TableBytesMax"/>. The default is 2 MiB.
    /// </value>
    public int MessageBytesMax { get; init; } = 2 * MiB;

    /// <summary>The maximum number of messages in a batch.</summary>
    /// <value>From 1 to 1,048,576. The default is 65,536.</value>
    public int MessageCountMax { get; init; } = 64 * KiB;

    /// <summary>
    /// The maximum size, in bytes, of a batch's chunk table, which says where each message is in the body.
    /// </summary>
    /// <value>From 1 KiB to half of <see cref="BatchBytesMax"/>. The default is 256 KiB.</value>
    public int TableBytesMax { get; init; } = 256 * KiB;

    /// <summary>
    /// The maximum number of uncertified batches in a stream (W in the protocol). It is also the most batches that one
    /// acknowledgement can cover.
    /// </summary>
    /// <value>From 1 to 4,096. The default is 256.</value>
    public int WindowSlots { get; init; } = 256;

    /// <summary>The maximum total size of the uncertified batches in a stream, in bytes (B in the protocol).</summary>
    /// <value>From <see cref="BatchBytesMax"/> to 1 GiB. The default is 32 MiB.</value>
    public long WindowBytes { get; init; } = 32 * MiB;

    /// <summary>Returns a sentence that describes the first invalid limit, or null if all are valid.</summary>
    public string? WhyIllegal()
    {
        return BatchBytesMax is < 64 * KiB or > 16 * MiB ? "batchBytesMax must be from 64 KiB to 16 MiB."
            : TableBytesMax < KiB || TableBytesMax > BatchBytesMax / 2 ? "tableBytesMax must be from 1 KiB to half of batchBytesMax."
            : MessageBytesMax < KiB || MessageBytesMax > BatchBytesMax - TableBytesMax ? "messageBytesMax must be from 1 KiB to batchBytesMax minus tableBytesMax."
            : MessageCountMax is < 1 or > MiB ? "messageCountMax must be from 1 to 1,048,576."
            : WindowSlots is < 1 or > 4 * KiB ? "windowSlots must be from 1 to 4,096."
            : WindowBytes < BatchBytesMax || WindowBytes > 1024L * MiB ? "windowBytes must be from batchBytesMax to 1 GiB."
            : null;
    }
}

/// <summary>Limits of the formats, the same for every cluster.</summary>
internal static class FormatLimits
{
    /// <summary>Chunks are cut greedily at message boundaries at this size; a larger message has its own chunk. Unit: bytes.</summary>
    public const int ChunkBytesTarget = 16 * 1024;

    /// <summary>Longest subject. Unit: bytes of UTF-8.</summary>
    public const int SubjectBytesMax = 255;

    /// <summary>Most headers of one message.</summary>
    public const int HeaderCountMax = 64;

    /// <summary>Longest content type. Unit: bytes of UTF-8.</summary>
    public const int ContentTypeBytesMax = 255;

    /// <summary>Most leaves under one ack root. A path is then at most <see cref="AckPathMax"/> digests long.</summary>
    public const int AckLeavesMax = 4096;

    /// <summary>Longest path from a leaf to its ack root: log2 of <see cref="AckLeavesMax"/>.</summary>
    public const int AckPathMax = 12;

    /// <summary>Longest path from a chunk to its body's root: log2 of the most chunks, one per message and the table, rounded up.</summary>
    public const int BodyPathMax = 21;

    /// <summary>Largest batch statement: the fixed part and the longest topic. Unit: bytes.</summary>
    public const int BatchStatementBytesMax = BatchStatement.FixedLength + Model.Topic.LengthMax;
}

/// <summary>A node's own limits: they bound its memory and never decide what is true, so witnesses may differ in them.</summary>
internal sealed record NodeLimits
{
    public static NodeLimits Default { get; } = new();

    /// <summary>W4: most body bytes of batches that wait for a predecessor, over all streams. Unit: bytes. <value>Default 64 MiB; at least one window of one stream.</value></summary>
    public long HeldBytesMax { get; init; } = 64L * 1024 * 1024;

    /// <summary>C3: most acks kept per sending witness for streams that are not known yet. <value>Default 4,096 (about 1 MiB).</value></summary>
    public int UnknownAcksMax { get; init; } = 4096;

    /// <summary>C3: most slots of one publisher, over all its streams, that are acked here and not known certified; beyond it its next batches wait. <value>Default 16,384 (about 25 MiB).</value></summary>
    public int UncertifiedSlotsMax { get; init; } = 16_384;

    /// <summary>C3: the same in bytes of their bodies, which are on the disk. Unit: bytes. <value>Default 512 MiB.</value></summary>
    public long UncertifiedBytesMax { get; init; } = 512L * 1024 * 1024;

    /// <summary>D8: the uncertified slots that several organisations share. A witness derives it from its heap.</summary>
    internal int SharedUncertifiedSlotsMax { get; init; } = int.MaxValue;

    /// <summary>W11: K, the most live incarnations of one publisher in one topic. <value>Default 2,048, as a key has at most so many calls at a witness and each publisher takes one; at least 2.</value></summary>
    public int LiveIncarnationsMax { get; init; } = 2048;

    /// <summary>
    /// W11: the number of retired incarnations without a certificate that releases before 0.3.0 kept for each publisher and topic.
    /// It tells whether one of their checkpoints may have forgotten acks. A witness now keeps them all.
    /// </summary>
    /// <value>The default is 32.</value>
    public int RetiredIncarnationsMax { get; init; } = 32;

    /// <summary>C3: most streams of one publisher, idle ones included, before its batches begin no other. <value>Default 65,536 (about 100 MiB).</value></summary>
    public int StreamsPerPublisherMax { get; init; } = 65_536;

    /// <summary>C3: the same of all publishers together; up to twice as many for those that have fewer than <see cref="StreamsGuaranteed"/>. <value>Default 262,144 (about 400 MiB); at least <see cref="StreamsPerPublisherMax"/>.</value></summary>
    public int StreamsMax { get; init; } = 262_144;

    /// <summary>C3: streams that each publisher may have though all together have <see cref="StreamsMax"/>: no few keys close a witness to all. <value>Default 256.</value></summary>
    public int StreamsGuaranteed { get; init; } = 256;

    /// <summary>W10: most streams in which a publisher is proven faulty before it begins no other: each proof is kept. <value>Default 64.</value></summary>
    public int ProvenStreamsMax { get; init; } = 64;

    /// <summary>Verified ack roots remembered by one verifier. <value>Default 1,024.</value></summary>
    public int RememberedRootsMax { get; init; } = 1024;

    /// <summary>The same for a publisher, a subscription or a client's call: a process may have thousands, and remembers signatures once for all of them. <value>Default 4.</value></summary>
    public int RememberedRootsPerCallMax { get; init; } = 4;

    /// <summary>What is certified and missing is fetched from a peer when its stream has stood still for this long; for up to ten times as long while more is missing than can be fetched at once, or large batches come by themselves. Unit: ticks of the host. <value>Default 10 (of 20 ms).</value></summary>
    public int FetchAfterTicks { get; init; } = 10;

    /// <summary>A fetch that brought nothing for this long is given to the next peer. Unit: ticks of the host. <value>Default 50 (of 20 ms).</value></summary>
    public int FetchTimeoutTicks { get; init; } = 50;

    /// <summary>E5: the most entries in each list of an inventory's page. The simulator makes it small.</summary>
    internal int InventoryEntriesMax { get; init; } = Membership.InventoryPage.EntriesMax;

    /// <summary>E6: the reading of an inventory pauses while so many of its entries are not absorbed. The simulator makes it small.</summary>
    internal int InventoryPendingMax { get; init; } = 65_536;
}
