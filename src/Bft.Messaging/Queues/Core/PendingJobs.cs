using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>The unfinished jobs of one member, in order for each partition and stream, and for each key.</summary>
internal sealed class PendingJobs
{
    private readonly Dictionary<(StreamId Stream, int Partition), LinkedList<QueuedJob>> _streams = []; // bound: MaxAckPending
    private readonly Dictionary<(ulong Key, int Partition), LinkedList<QueuedJob>> _keys = []; // bound: MaxAckPending

    /// <summary>The number of jobs, without those that only hold the progress.</summary>
    public int Count { get; private set; }

    public long Bytes { get; private set; }

    public QueuedJob? FirstOf(StreamId stream, int partition) => _streams.GetValueOrDefault((stream, partition))?.First!.Value;

    public IReadOnlyList<QueuedJob> In(ulong partitions) =>
        [.. _streams.Where(stream => (Partitions.Bit(stream.Key.Partition) & partitions) != 0).SelectMany(stream => stream.Value)];

    /// <summary>Returns whether no earlier job has the same key.</summary>
    public bool Add(QueuedJob job)
    {
        job.InStream = ListOf(_streams, (job.Position.Stream, job.Partition)).AddLast(job);
        job.InKey = job.Key is { } key ? ListOf(_keys, (key, job.Partition)).AddLast(job) : null;
        (Count, Bytes) = (Count + (job.State == JobState.Holding ? 0 : 1), Bytes + job.Bytes);
        return job.InKey?.Previous is null;
    }

    /// <summary>Returns the job with the same key whose turn it is now, if there is one.</summary>
    public QueuedJob? Remove(QueuedJob job)
    {
        QueuedJob? next = job.InKey is { Previous: null } first ? first.Next?.Value : null;
        (Count, Bytes) = (Count - (job.State == JobState.Holding ? 0 : 1), Bytes - job.Bytes);
        job.State = JobState.Gone;
        Remove(_streams, (job.Position.Stream, job.Partition), job.InStream);
        Remove(_keys, (job.Key ?? 0, job.Partition), job.InKey);
        return next;
    }

    private static LinkedList<QueuedJob> ListOf<TKey>(Dictionary<TKey, LinkedList<QueuedJob>> lists, TKey key)
        where TKey : notnull => lists.TryGetValue(key, out LinkedList<QueuedJob>? list) ? list : lists[key] = [];

    private static void Remove<TKey>(Dictionary<TKey, LinkedList<QueuedJob>> lists, TKey key, LinkedListNode<QueuedJob>? node)
        where TKey : notnull
    {
        if (node?.List is { } list)
        {
            list.Remove(node);
            if (list.Count == 0)
            {
                lists.Remove(key);
            }
        }
    }
}
