using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>The calls of an order's readers. The client and the simulator each provide them.</summary>
internal interface IOrderHost
{
    long NowMs { get; }

    /// <summary>B2: the streams up to this counter are closed by a restore. It is 0 without one.</summary>
    ulong ClosedUpTo { get; }

    Task<TopicEnd> GetHeadAsync(Topic topic);

    /// <summary>R9: returns the first slot of each stream that is kept, at or above a position.</summary>
    Task<Cursor> GetFloorsAsync(Cursor from);

    /// <summary>Subscribes. The feed must reach the end, if one is given, and goes on after it.</summary>
    Task<IOrderFeed> OpenAsync(Cursor start, Cursor? end);
}

internal interface IOrderFeed : IAsyncDisposable
{
    /// <summary>Returns null if nothing comes within the time.</summary>
    ValueTask<FeedItem?> NextAsync(long timeoutMs);
}

/// <summary>A batch with its stream and slot, or else a gap or a purge.</summary>
internal sealed record FeedItem
{
    /// <summary>A subscription that starts here gets nothing of a stream.</summary>
    public static CursorPosition Never { get; } = new(new Sequence(Sequence.MaxValue / 2));

    public StreamHeader? Stream { get; init; }

    public Slot Slot { get; init; }

    public long Bytes { get; init; }

    /// <summary>A batch of the ordered topic. Whoever drops it gives its body back.</summary>
    public ReceivedBatch? Batch { get; init; }

    /// <summary>The payloads of a batch of the order's topic.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> Messages { get; init; } = [];

    public SlotsSkipped? Gap { get; init; }

    public Purge? Purge { get; init; }

    public void Release() => Batch?.Batch.BodyOwner?.Dispose();

    /// <summary>Returns the streams that have passed an end through this item.</summary>
    public IEnumerable<StreamId> StreamsPassing(Cursor end) =>
        Purge is { } purge ? purge.Streams
        : Gap is { } gap ? (gap.Floor >= end.PositionOf(gap.Stream).Next ? [gap.Stream] : [])
        : Slot.Sequence.Following >= end.PositionOf(Slot.Stream).Next ? [Slot.Stream] : [];
}
