using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Wire.Frames;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>O17: lists and logs the stalled orders. It needs no word from an orderer, so it works when all of them are down.</summary>
/// <remarks>One task looks, apart from the core's thread, and any thread reads the list. No rule depends on it.</remarks>
internal sealed class OrderStalls(BatchStore store, Func<ClusterFile> cluster, ILogger log)
{
    /// <summary>The orderers replace two failed leaders within this time.</summary>
    private const long StalledMs = 10_000;

    /// <summary>A look visits all streams of the ordered topics, so it is followed by a pause of this many times its length.</summary>
    private const int PauseFactor = 20;

    private Dictionary<Digest, OrderProgress> _orders = []; // bound: the directory's orders
    private ClusterFile? _rules;
    private volatile StalledOrder[] _stalled = []; // bound: the same
    private long _dueMs;

    /// <summary>The longest stall comes first.</summary>
    public IReadOnlyList<StalledOrder> Stalled => _stalled;

    public void Look(long nowMs)
    {
        if (nowMs < _dueMs)
        {
            return;
        }

        long begun = TimeProvider.System.GetTimestamp();
        ClusterFile rules = cluster();
        if (rules != _rules)
        {
            _rules = rules;
            _orders = rules.Directory.Orders.Select(order => order.Genesis).DistinctBy(order => order.Id)
                .ToDictionary(order => order.Id, ProgressOf);
        }

        StalledOrder[] stalled =
        [
            .. _orders.Values.Select(order => (order.Topic, WaitedMs: order.Look(rules, nowMs)))
                .Where(order => order.WaitedMs >= StalledMs).OrderByDescending(order => order.WaitedMs)
                .Select(order => new StalledOrder(order.Topic, order.WaitedMs / 1000)),
        ];
        LogChanges([.. _stalled.Select(order => order.Topic)], [.. stalled.Select(order => order.Topic)]);
        _stalled = stalled;
        _dueMs = nowMs + Math.Min(StalledMs, PauseFactor * (long)TimeProvider.System.GetElapsedTime(begun).TotalMilliseconds);
    }

    private OrderProgress ProgressOf(OrderGenesis order) => _orders.GetValueOrDefault(order.Id) ?? new OrderProgress(order, store);

    private void LogChanges(Topic[] before, Topic[] after)
    {
        foreach (Topic topic in after.Except(before))
        {
            log.OrderStalled(topic.Name);
        }

        foreach (Topic topic in before.Except(after))
        {
            log.OrderResumed(topic.Name);
        }
    }
}
