using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>U2, O16: tells the witnesses how far a consumer or an order is done in one topic. One task at a time uses it.</summary>
/// <remarks>A witness may have been down, behind or replaced, so all positions are repeated at growing intervals.</remarks>
internal sealed class PositionReports(BftClient client, Topic topic, string consumer)
{
    private const long RepeatMsMin = 4000;
    private const long RepeatMsMax = 60_000;

    private HashSet<Slot> _sent = []; // bound: the topic's streams
    private ulong _generation;
    private long _repeatedAt = long.MinValue;
    private long _repeatMs = RepeatMsMin;

    public bool IsNamed => client.Cluster.RulesOf(topic).Holders.Contains(consumer, StringComparer.Ordinal);

    public async Task SendAsync(ulong generation, IEnumerable<Slot> ends, Action beforeSending, CancellationToken cancellationToken)
    {
        HashSet<Slot> all = IsNamed ? [.. ends] : [];
        Slot[] changed = [.. generation == _generation ? all.Except(_sent) : all];
        bool isRepeat = client.Time.MonotonicMs >= _repeatedAt + _repeatMs;
        await client.ReportDoneAsync(topic, consumer, generation, isRepeat ? all : changed, beforeSending, cancellationToken)
            .ConfigureAwait(false);
        _sent = all;
        _generation = generation;
        if (isRepeat)
        {
            _repeatedAt = client.Time.MonotonicMs;
            _repeatMs = Math.Min(2 * _repeatMs, RepeatMsMax);
        }

        if (changed.Length > 0)
        {
            _repeatMs = RepeatMsMin;
        }
    }
}
