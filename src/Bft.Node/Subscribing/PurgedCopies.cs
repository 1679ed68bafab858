using Bft.Protocol;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>M3: finds for one subscription the batches of parked copies whose originals are purged.</summary>
/// <remarks>
/// An owner cannot purge the copies of another organisation's consumer. A batch holds the copies of one stream, and only a
/// copy's first part names that. A batch without a first part therefore counts as the one before it does.
/// </remarks>
internal sealed class PurgedCopies(ClusterLimits limits)
{
    /// <summary>Each batch counts at least this much, which bounds the reads of a search for a first part.</summary>
    private const int BatchCostMin = 64 * 1024;

    // The batch that was judged last, with the counter of its originals. bound: the topic's streams
    private readonly Dictionary<StreamId, (Sequence Batch, ulong Counter)> _last = [];

    /// <exception cref="StoreDamageException">A batch cannot be read.</exception>
    public bool AreIn(BodyFrame body, StreamLog log, ulong purgedUpTo)
    {
        ulong counter = CounterIn(body, log) ?? CounterBefore(body.Slot.Sequence, log);
        _last[log.Header.Id] = (body.Slot.Sequence, counter);
        return counter <= purgedUpTo;
    }

    /// <summary>Returns 0 if the first part is gone, because nobody needs the rest of that copy.</summary>
    private ulong CounterBefore(Sequence batch, StreamLog log)
    {
        for (long bytes = 0; !batch.IsFirst && log.HasBody(batch.Preceding) && bytes <= 2L * Receipt.LengthMax;)
        {
            batch = batch.Preceding;
            if (_last.TryGetValue(log.Header.Id, out (Sequence Batch, ulong Counter) last) && last.Batch == batch)
            {
                return last.Counter;
            }

            BodyFrame earlier = StoredFrames.Body(log, batch);
            using (earlier.BodyOwner)
            {
                bytes += Math.Max(earlier.Body.Length, BatchCostMin);
                if (CounterIn(earlier, log) is { } counter)
                {
                    return counter;
                }
            }
        }

        return 0;
    }

    /// <summary>Returns the lowest counter that the first parts show. One that shows none has that of its own stream.</summary>
    private ulong? CounterIn(BodyFrame body, StreamLog log) => StoredMessages.Decode(log, body, limits)
        .Select(one => one.Message.Payload)
        .Where(part => CopySources.IsFirstPart(part.Span))
        .Min(part => (ulong?)(CopySources.StreamOf(log.Header.Cluster, part) ?? log.Header).Incarnation.Counter);
}
