using System.Collections.Concurrent;
using System.Threading.RateLimiting;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Reserves a large message's room before its first part, where a limit makes publishers wait (U3). Thread-safe.</summary>
/// <remarks>
/// No consumer can finish parts without their manifest, so they must never fill their topic. The unfinished messages share a quarter of
/// the limit. The messages behind them can then be freed by copying the parts (U4). A larger message goes alone, and all others wait.
/// </remarks>
internal sealed class LargeMessageRoom(BftClient client) : IDisposable
{
    private const int Permits = 1024;

    private readonly ConcurrentDictionary<Topic, ConcurrencyLimiter> _topics = []; // bound: the virtual hosts

    /// <summary>Returns the size of the largest message that can ever be whole in a topic, or null if there is no limit.</summary>
    public long? BytesMaxIn(Topic topic) => LimitOf(topic, ownerDivisor: 1) / 10 * 9;

    /// <summary>Waits for a message's room. The result keeps it, and is null if the topic has no limit.</summary>
    public async ValueTask<IDisposable?> ReserveAsync(Topic topic, long bytes, CancellationToken cancellationToken)
    {
        // The owner's other topics may leave only a quarter of its share.
        if (LimitOf(topic, ownerDivisor: 4) is not { } limit)
        {
            return null;
        }

        ConcurrencyLimiter room = _topics.GetOrAdd(topic, static _ => new(new() { PermitLimit = Permits, QueueLimit = int.MaxValue }));
        return await room.AcquireAsync((int)Math.Clamp(Math.Ceiling(4.0 * Permits * bytes / limit), 1, Permits), cancellationToken);
    }

    /// <summary>Completes when a small message may follow the unfinished large ones.</summary>
    public Task WhenOpenAsync(Topic topic, CancellationToken cancellationToken) =>
        _topics.TryGetValue(topic, out ConcurrencyLimiter? room) ? room.AcquireAsync(0, cancellationToken).AsTask() : Task.CompletedTask;

    public void Dispose()
    {
        foreach (ConcurrencyLimiter room in _topics.Values)
        {
            room.Dispose();
        }
    }

    private long? LimitOf(Topic topic, int ownerDivisor)
    {
        TopicRules rules = client.Cluster.RulesOf(topic);
        long?[] limits = [rules.Policy?.RetainBytes, rules.Owner?.RetainBytes / ownerDivisor];
        return rules.Consumers is [] ? null : limits.Min();
    }
}
