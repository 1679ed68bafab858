using System.Collections.Concurrent;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Cli.Dashboard;

/// <summary>
/// Measures the messages per second of the topics on the page. A topic's count would not do, because retention lowers
/// it.
/// </summary>
internal sealed class TopicRates(BftClient client, TimeProvider time)
{
    private static readonly TimeSpan IntervalMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IntervalMax = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<Topic, Sample> _samples = new(); // bound: the topics shown within IntervalMax

    /// <summary>Returns the rate since the last call for this topic, or null if it is not known yet.</summary>
    public async Task<double?> MeasureAsync(TopicInfo topic, CancellationToken cancellationToken)
    {
        foreach (KeyValuePair<Topic, Sample> old in _samples.Where(
            sample => time.GetElapsedTime(sample.Value.At) > IntervalMax))
        {
            _samples.TryRemove(old);
        }

        Sample? last = _samples.GetValueOrDefault(topic.Topic);
        if (time.GetUtcNow() - topic.LastActivity > IntervalMax)
        {
            return 0;
        }

        if (!client.Cluster.MayRead(topic.Topic, client.Identity)
            || (last is not null && time.GetElapsedTime(last.At) < IntervalMin))
        {
            return last?.Rate;
        }

        long now = time.GetTimestamp();
        IReadOnlyList<StreamInfo> streams = await client.GetStreamsAsync(topic.Topic, last?.End, cancellationToken);
        Cursor end = new(topic.Topic);
        streams.ToList().ForEach(stream => end.Set(stream.Stream, new CursorPosition(stream.End)));
        double? rate = last is null
            ? null
            : streams.Sum(stream => stream.Messages) / time.GetElapsedTime(last.At, now).TotalSeconds;
        return (_samples[topic.Topic] = new Sample(now, end, rate)).Rate;
    }

    private sealed record Sample(long At, Cursor End, double? Rate);
}
