using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Finds since when a job has been waiting for a worker: a delayed one from its due time on, and any other since it was stored.</summary>
internal sealed class LongestWait(DateTimeOffset now)
{
    private readonly Dictionary<StreamId, ulong> _firstBatches = []; // bound: the topic's streams
    private long _firstDueMs = long.MaxValue;

    /// <summary>The first batch of each stream with a job that waits since it was stored.</summary>
    public IEnumerable<(StreamId Stream, ulong Batch)> FirstBatches => _firstBatches.Select(stream => (stream.Key, stream.Value));

    /// <param name="stream">The job's stream.</param>
    /// <param name="batch">Its batch.</param>
    /// <param name="dueMs">When it is due, or 0 if it has no such time.</param>
    public void Add(StreamId stream, ulong batch, long dueMs = 0)
    {
        if (dueMs > 0)
        {
            AddDue(dueMs);
        }
        else
        {
            _firstBatches[stream] = Math.Min(batch, _firstBatches.GetValueOrDefault(stream, ulong.MaxValue));
        }
    }

    public void AddDue(long dueMs) => _firstDueMs = Math.Min(_firstDueMs, dueMs);

    /// <summary>Returns the time, or null if no job waits.</summary>
    /// <param name="streams">The streams, as the witnesses list them from <see cref="FirstBatches"/> on.</param>
    public DateTimeOffset? Since(IEnumerable<StreamInfo> streams)
    {
        DateTimeOffset? due = _firstDueMs <= now.ToUnixTimeMilliseconds() ? DateTimeOffset.FromUnixTimeMilliseconds(_firstDueMs) : null;
        return streams.Where(stream => _firstBatches.ContainsKey(stream.Stream)).Select(stream => stream.Oldest).Append(due).Min();
    }
}
