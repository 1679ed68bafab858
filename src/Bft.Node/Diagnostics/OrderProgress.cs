using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Node;

/// <summary>O17: finds out from the store alone since when one order's batches have waited without a cut.</summary>
/// <remarks>
/// The highest final cut says how many slots are ordered, and the last records of the orderers have that cut (O7). Records
/// are read only while the witness stores more slots than that, and each at most once. So an idle order costs no reading.
/// </remarks>
internal sealed class OrderProgress(OrderGenesis order, BatchStore store)
{
    /// <summary>A snapshot may follow the record with an orderer's last commit.</summary>
    private const ulong LastBatches = 4;

    /// <summary>Each key has its own part of a look, so a faulty orderer cannot hide the others' records.</summary>
    private const int StreamsPerKey = 4;

    private readonly Topic _records = new(BuiltInTopics.Order + order.Topic.Name);
    private readonly CutFinder _cuts = new(new CharterChain(order, Ed25519.Instance));
    private Dictionary<StreamId, Sequence> _read = []; // bound: the stored streams of the records
    private (long Height, long SinceMs)? _waiting;

    public Topic Topic => order.Topic;

    /// <summary>Returns for how long batches have waited at the order's present height, or 0 if none waits.</summary>
    public long Look(ClusterFile cluster, long nowMs)
    {
        if (HasUnordered(cluster))
        {
            ReadLastRecords(cluster);
        }

        if (!HasUnordered(cluster))
        {
            _waiting = null;
            return 0;
        }

        if (_waiting?.Height != _cuts.Height)
        {
            _waiting = (_cuts.Height, nowMs);
        }

        return nowMs - _waiting.Value.SinceMs;
    }

    /// <summary>B2: closed streams count apart, or their lost slots would stand for later ones that are not ordered yet.</summary>
    private bool HasUnordered(ClusterFile cluster)
    {
        Cut? top = _cuts.Top?.Cut;
        FrontierSummary ordered = top?.PurgedUpTo >= store.PurgedUpTo(Topic) ? top.Frontier : default;
        ulong closedUpTo = Math.Max(1, cluster.Committee.EraStart) - 1;
        return store.StoredIn(Topic).Where(log => !SlotRun.IsPurged(log.Header, top?.PurgedUpTo ?? 0))
            .AggregateBy(log => SlotRun.IsPurged(log.Header, closedUpTo), 0L, (slots, log) => slots + (long)log.End.Value)
            .Any(stored => stored.Value > ordered.SlotsIn(isClosed: stored.Key, closedUpTo));
    }

    private void ReadLastRecords(ClusterFile cluster)
    {
        StreamLog[] streams = [.. store.StoredIn(_records)];
        _read = streams.ToDictionary(log => log.Header.Id, log => _read.GetValueOrDefault(log.Header.Id));
        IEnumerable<StreamLog> withNews = streams.Where(log => log.NextBody(_read[log.Header.Id]) < log.End)
            .GroupBy(log => log.Header.Publisher)
            .SelectMany(own => own.OrderByDescending(log => log.Header.Incarnation.Counter).Take(StreamsPerKey));
        foreach (StreamLog log in withNews)
        {
            Sequence end = log.End;
            Sequence first = new(Math.Max(_read[log.Header.Id].Value, end.Value - Math.Min(end.Value, LastBatches)));
            for (Sequence slot = log.NextBody(first); slot < end; slot = log.NextBody(slot.Following))
            {
                if (StoredOrderRecords.TryRead(log, slot, order, cluster.Limits) is not { } records)
                {
                    break;
                }

                // Each record has its sender's whole state, and signatures are costly, so a batch's last ones are enough.
                foreach (OrderRecord record in records.TakeLast((int)LastBatches))
                {
                    _cuts.TryAdd(log.Header.Publisher, record);
                }

                _read[log.Header.Id] = slot.Following;
            }
        }
    }
}
