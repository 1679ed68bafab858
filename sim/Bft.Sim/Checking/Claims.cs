using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>A batch of a file, with its position if the file has an order.</summary>
internal readonly record struct ClaimedBatch(BatchRef Batch, long? Position);

/// <summary>The order that a verdict vouches for.</summary>
/// <param name="Id">Its id.</param>
/// <param name="HasFaultyQuorum">Whether the adversary has the keys of the last orderers that the verdict names.</param>
internal sealed record OrderClaim(Digest Id, bool HasFaultyQuorum);

/// <summary>What a verdict makes of an export's heads. Its times are milliseconds since 1970.</summary>
internal sealed record HeadsClaim(uint Epoch, long AsOfMs, long ExistedByMs)
{
    public ulong PurgedUpTo { get; init; }

    public IReadOnlyList<(StreamId Stream, ulong First, ulong End)> Deleted { get; init; } = [];

    /// <summary>The streams of which it does not say that other readers get them.</summary>
    public IReadOnlyList<StreamId> Unconfirmed { get; init; } = [];

    public AppendOnlyPromise? Promise { get; init; }
}

/// <summary>All that a verdict says about an export that is whole or partial. The text begins a finding.</summary>
internal sealed record ExportClaim(string Text, Topic Topic, bool IsWhole, IReadOnlyList<ClaimedBatch> Batches)
{
    public HeadsClaim? Heads { get; init; }

    public OrderClaim? Order { get; init; }
}
