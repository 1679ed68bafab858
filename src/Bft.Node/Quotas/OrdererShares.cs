using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Node;

/// <summary>A4: divides what one organisation may write to one owner's append-only orders among its orderers.</summary>
/// <remarks>
/// Nothing there is given back. So each orderer has a part that a faulty one cannot take, and within it each order has a part
/// that the publishers of other topics cannot use up. An owner could get ever new parts by adding topics or keys, so
/// twice the limit ends that.
/// </remarks>
/// <param name="limit">The organisation's limit.</param>
/// <param name="orderers">The number of its keys that those orders name.</param>
/// <param name="orders">The number of those orders.</param>
internal sealed class OrdererShares(long limit, int orderers, int orders)
{
    /// <summary>Two keys can have this much in flight when they are first refused (C3).</summary>
    private const long InFlightMax = 1L << 30;

    private readonly Dictionary<PublicKey, long> _keys = []; // bound: the streams of those orders
    private readonly long _part = limit / Math.Max(1, orderers);
    private long _all;
    private long _excess;

    /// <summary>Whether all keys are refused. Batches in flight can take a faulty one far beyond its part, so those do not count.</summary>
    public bool IsFull => (_all - Math.Min(_excess, InFlightMax)) / 2 >= limit;

    /// <summary>Makes the shares of a sender's keys in an owner's orders. Returns null if the owner has no limit.</summary>
    public static OrdererShares? Of(ClusterDirectory directory, string? owner, string? sender, long? limit)
    {
        if (limit is null)
        {
            return null;
        }

        string[] topics = [.. directory.Promises.Made.Keys.Select(topic => BuiltInTopics.OrderedBy(topic.Name)).OfType<string>()
            .Where(topic => directory.Ownership.OwnerOf(topic)?.Name == owner)];
        int orderers = topics.SelectMany(topic => directory.OrderOf(topic)?.Orderers ?? []).Distinct()
            .Count(key => (directory.OrganisationOf(key) ?? owner) == sender);
        return new OrdererShares(limit.Value, orderers, topics.Length);
    }

    public void Add(PublicKey key, long growth)
    {
        long before = _keys.GetValueOrDefault(key);
        _keys[key] = before + growth;
        _all += growth;
        _excess += ExcessOf(before + growth) - ExcessOf(before);
    }

    /// <summary>Tells whether a key is refused in an order in which it has so many bytes.</summary>
    public bool HasUsedPart(PublicKey key, long bytesInOrder)
    {
        long own = _keys.GetValueOrDefault(key);
        return _all >= limit && own >= _part && (bytesInOrder >= _part / Math.Max(1, orders) || own / 2 >= _part);
    }

    private long ExcessOf(long bytes) => Math.Max(0, bytes - _part - Math.Min(bytes, _part));
}
