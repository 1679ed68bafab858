using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>O2: collects the slots that a topic has before its order begins, so that they all fit into the first cut.</summary>
/// <remarks>
/// Witnesses serve them stream by stream, so their positions say nothing about which came first. A table knows them by that
/// cut, and keeps its values. Once they are handed over, this passes every slot on at once.
/// </remarks>
/// <param name="orderer">Gets the slots.</param>
/// <param name="end">The topic's head, or an empty cursor if the order has begun.</param>
internal sealed class EarlierSlots(Orderer orderer, Cursor end)
{
    /// <summary>The first silence may be an outage, and the feed needs time to connect again after it.</summary>
    private const int SilencesMax = 3;

    private readonly HashSet<StreamId> _unread = [.. end.Positions.Keys.Where(stream => !end.PositionOf(stream).Next.IsFirst)];
    private readonly OrderedDictionary<StreamId, Collected> _streams = []; // a link's target comes first; bound: the topic's streams
    private int _silences;

    public bool IsCollecting => _unread.Count > 0;

    public void Add(StreamHeader stream, Sequence next, Ancestor ancestor, long nowMs)
    {
        if (IsCollecting)
        {
            Collected known = _streams.GetValueOrDefault(stream.Id, new Collected(stream, next, ancestor));
            _streams[stream.Id] = known with { End = next };
        }
        else
        {
            orderer.OnSlots(stream, next, ancestor, nowMs);
        }
    }

    /// <summary>Takes each item of the feed, or null for a silence after which the witnesses have answered.</summary>
    /// <remarks>A lasting silence ends the collection, so that no stream can hold the order up.</remarks>
    public void OnRead(FeedItem? item, long nowMs)
    {
        if (!IsCollecting)
        {
            return;
        }

        _silences = item is null ? _silences + 1 : 0;
        _unread.ExceptWith(item?.StreamsPassing(end) ?? []);
        if (_silences == SilencesMax)
        {
            _unread.Clear();
        }

        if (!IsCollecting)
        {
            foreach (Collected collected in _streams.Values)
            {
                orderer.OnSlots(collected.Stream, collected.End, collected.FirstAncestor, nowMs);
            }

            _streams.Clear();
        }
    }

    private sealed record Collected(StreamHeader Stream, Sequence End, Ancestor FirstAncestor);
}
