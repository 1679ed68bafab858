using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>D8: streams in nested groups. Each deletion takes the oldest range from the largest group of each level.</summary>
internal sealed class DeletionOrder
{
    private readonly PriorityQueue<DeletionOrder, (long, StreamId)> _groups = new(); // the largest first; bound: the streams
    private readonly PriorityQueue<DeletionPlan, long> _streams = new(); // the oldest first; bound: the same
    private readonly StreamId _lowest;

    /// <param name="streams">Streams whose oldest range may be deleted.</param>
    /// <param name="levels">For each level, what the streams of one group have in common.</param>
    public DeletionOrder(DeletionPlan[] streams, Func<StreamHeader, object?>[] levels)
    {
        Bytes = streams.Sum(stream => stream.BodyBytes);
        _lowest = streams.Select(stream => stream.Log.Header.Id).DefaultIfEmpty().Min();
        if (levels is [var level, .. var lower])
        {
            IEnumerable<DeletionOrder> groups =
                streams.GroupBy(stream => level(stream.Log.Header), (_, group) => new DeletionOrder([.. group], lower));
            _groups.EnqueueRange(groups.Select(group => (group, group.Place)));
        }
        else
        {
            _streams.EnqueueRange(streams.Select(stream => (stream, stream.OldestAt!.Value)));
        }
    }

    /// <summary>The bodies that are left. A stream that waits for the peers does not count (S2).</summary>
    public long Bytes { get; private set; }

    /// <summary>The stream id makes all witnesses choose the same one of two equally large groups.</summary>
    private (long, StreamId) Place => (-Bytes, _lowest);

    /// <summary>Deletes one range, and returns by how much <see cref="Bytes"/> has fallen. That must be above zero before.</summary>
    public long DeleteOne(Func<DeletionPlan, bool> mayDelete)
    {
        long fallen;
        if (_groups.TryDequeue(out DeletionOrder? largest, out _))
        {
            fallen = largest.DeleteOne(mayDelete);
            _groups.Enqueue(largest, largest.Place);
        }
        else
        {
            DeletionPlan oldest = _streams.Dequeue();
            fallen = oldest.DeleteRange();
            if (mayDelete(oldest))
            {
                _streams.Enqueue(oldest, oldest.OldestAt!.Value);
            }
            else
            {
                fallen += oldest.BodyBytes;
            }
        }

        Bytes -= fallen;
        return fallen;
    }
}
