using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Client;

/// <summary>The batches and gaps that have come before their turn in the order. Each stream's are added in their sequence.</summary>
internal sealed class OrderBuffer
{
    private readonly Dictionary<StreamId, LinkedList<FeedItem>> _streams = []; // bound: the owner's bytes, and a gap for each batch
    private int _batches;

    public long Bytes { get; private set; }

    public bool HasBatches => _batches > 0;

    public void Add(FeedItem item)
    {
        StreamId id = item.Gap?.Stream ?? item.Slot.Stream;
        if (!_streams.TryGetValue(id, out LinkedList<FeedItem>? items))
        {
            _streams[id] = items = [];
        }

        if (item.Gap is { } gap && items.Last?.Value.Gap is { } last && last.Floor == gap.First)
        {
            // M3: slots that were withheld stop a cursor even where it has accepted deletions.
            items.Last.Value = item with { Gap = last with { Floor = gap.Floor, IsWithheld = last.IsWithheld || gap.IsWithheld } };
            return;
        }

        items.AddLast(item);
        Count(item, 1);
    }

    /// <summary>Returns the batch in a slot or the gap around it, or null. It drops what its stream has below that.</summary>
    public FeedItem? Find(Slot slot)
    {
        DropBelow(slot.Stream, slot.Sequence);
        FeedItem? first = _streams.GetValueOrDefault(slot.Stream)?.First?.Value;
        return (first?.Gap?.First ?? first?.Slot.Sequence) <= slot.Sequence ? first : null;
    }

    /// <summary>Hands over the batch that <see cref="Find"/> has returned.</summary>
    public void Remove(FeedItem batch) => RemoveFirst(batch.Slot.Stream);

    public void DropBelow(StreamId stream, Sequence end)
    {
        while (_streams.GetValueOrDefault(stream)?.First!.Value is { } first && (first.Gap?.Floor ?? first.Slot.Sequence.Following) <= end)
        {
            RemoveFirst(stream);
            first.Release();
        }
    }

    public void Drop(Purge purge) => DropStreams(items =>
        items.Any(item => item.Stream is null ? purge.Streams.Contains(item.Gap!.Stream) : SlotRun.IsPurged(item.Stream, purge.Counter)));

    public void Clear() => DropStreams(_ => true);

    private void DropStreams(Func<LinkedList<FeedItem>, bool> isDropped)
    {
        foreach (StreamId stream in _streams.Where(one => isDropped(one.Value)).Select(one => one.Key).ToArray())
        {
            DropBelow(stream, new Sequence(Sequence.MaxValue));
        }
    }

    private void RemoveFirst(StreamId stream)
    {
        LinkedList<FeedItem> items = _streams[stream];
        Count(items.First!.Value, -1);
        items.RemoveFirst();
        if (items.Count == 0)
        {
            _streams.Remove(stream);
        }
    }

    private void Count(FeedItem item, int sign)
    {
        Bytes += sign * item.Bytes;
        _batches += item.Gap is null ? sign : 0;
    }
}
