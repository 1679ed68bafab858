using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Decides which shares one key may know of. A share's use tells how much is published in its topics.</summary>
/// <remarks>It remembers its answer for each owner, so use one for one request.</remarks>
internal sealed class ShareVisibility(ClusterFile cluster, PublicKey key)
{
    private readonly bool _isWitness = cluster.Committee.IndexOf(key) is not null;
    private readonly string? _managed = cluster.Directory.ManagedBy(key)?.Name;
    private readonly Dictionary<string, bool> _mayListOrders = new(StringComparer.Ordinal); // bound: the organisations

    public bool MaySee(ShareUse use)
    {
        if (_isWitness || use.Owner == _managed || use.Sender == _managed)
        {
            return true;
        }

        if (use.Topic is { } topic)
        {
            return cluster.RulesOf(topic).MayList(key);
        }

        return use.Kind is ShareNames.Orders or ShareNames.NeededOrders or ShareNames.AppendOnlyOrders && MayListOrdersOf(use.Owner);
    }

    /// <summary>A key that may list the records of all orders of an owner could add up their sizes itself.</summary>
    private bool MayListOrdersOf(string owner)
    {
        if (!_mayListOrders.TryGetValue(owner, out bool mayList))
        {
            TopicOrder[] orders = [.. cluster.Directory.EntriesOf(owner)?.Entries.OfType<TopicOrder>() ?? []];
            mayList = orders.Length > 0 && orders.All(order => cluster.RulesOf(new Topic(BuiltInTopics.Order + order.Name)).MayList(key));
            _mayListOrders.Add(owner, mayList);
        }

        return mayList;
    }
}
