using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Client;

/// <summary>O11: decides in which orders a key takes part. The orderer and the order's status both ask here.</summary>
internal sealed class OrdererDuty
{
    /// <summary>A topic takes a publisher and two subscriptions at each witness, and those may take two calls each.</summary>
    private const int CallsPerTopic = 5;

    private readonly ClusterFile _cluster;
    private readonly PublicKey _key;
    private readonly int _room;
    private readonly HashSet<Digest> _withRoom;

    public OrdererDuty(ClusterFile cluster, PublicKey key)
    {
        _cluster = cluster;
        _key = key;
        Named = [.. cluster.Directory.Orders.Where(order => order.Keys.Contains(key))];

        // Each owner gets an equal part of the key's calls. Older orders come first.
        int topics = ((cluster.Edge.PerKeyMax ?? 128) - CallsPerTopic) / CallsPerTopic;
        _room = Math.Max(1, topics / Math.Max(1, cluster.Directory.Organisations.Count));
        _withRoom = [.. Named.GroupBy(OwnerOf, StringComparer.Ordinal)
            .SelectMany(orders => orders.OrderBy(order => order.Genesis.Charter.Serial).Take(_room), (_, order) => order.OrderId)];
    }

    /// <summary>The orders that name the key.</summary>
    public IReadOnlyList<TopicOrder> Named { get; }

    public string OwnerOf(TopicOrder order) => _cluster.Directory.OwnerOf(order.Genesis.Topic)!.Name;

    /// <summary>Returns sentences that say why the key takes no part in an order that names it, or null if it does.</summary>
    /// <param name="order">The order.</param>
    /// <param name="hasBegun">Tells whether the key has taken part in it before.</param>
    public string? WhyAbsent(TopicOrder order, Func<bool> hasBegun)
    {
        string name = _cluster.LabelOf(_key);
        if (!_withRoom.Contains(order.OrderId))
        {
            return $"{name} takes no part, because it has room for {_room} of each organisation's topics. "
                + "Raise edge.perKeyMax in cluster.yaml.";
        }

        string owner = OwnerOf(order);
        bool? isAccepted = _cluster.Rules.OrdersFor(_key, owner);
        if (isAccepted ?? hasBegun())
        {
            return null;
        }

        string home = _cluster.Directory.OrganisationOf(_key) ?? "its organisation";
        return $"{name} takes no part, because {home} has {(isAccepted is null ? "not accepted" : "refused")} the topics of {owner}. "
            + $"An admin of {home} changes that with `bft order accept {owner}`.";
    }
}
