using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Node;

/// <summary>O16: finds the records of orders that no consumer needs any more. It runs on the core's thread.</summary>
/// <remarks>
/// Only the first needed batch of a stream matters, because a position is one number. That batch is read again only when
/// the consumers are done with the run that has kept it, or when it is no longer its stream's last.
/// </remarks>
internal sealed class NeededRecords(WitnessJournal journal, BatchStore store)
{
    /// <summary>What one round may read. A batch counts for more than its bytes.</summary>
    private const int RoundBytes = 2 << 20, BatchBytes = 4096;

    private const long Never = long.MaxValue;
    private const long UnreadablePauseMs = 1000;

    private Dictionary<StreamLog, Wait> _waiting = []; // bound: the streams of the records
    private long _bytesLeft;
    private int _rounds;

    /// <summary>When a round can find something without a report or a new record, by the journal's clock.</summary>
    public long DueMs { get; private set; } = Never;

    /// <summary>Returns the streams in which some records are no longer needed, each with the first slot that is.</summary>
    /// <param name="streams">The streams of the records of all ordered topics that have consumers.</param>
    /// <param name="cluster">The witness's present settings.</param>
    public List<(StreamLog Log, Sequence Needed)> Round(StreamLog[] streams, ClusterFile cluster)
    {
        List<(StreamLog, Sequence)> passed = [];
        Dictionary<StreamLog, Wait> waiting = [];
        _bytesLeft = RoundBytes;
        DueMs = Never;

        // Each round begins at another stream, so that one busy orderer does not use up all rounds.
        int first = (_rounds++ & int.MaxValue) % Math.Max(1, streams.Length);
        foreach (StreamLog log in streams.Skip(first).Concat(streams.Take(first)))
        {
            // B8: until the owner has confirmed a restore, messages that seem lost may still come from another snapshot.
            if (cluster.RulesOf(log.Header.Topic).Ordered is not { Consumers: [_, ..], WaitingOwner: null } ordered)
            {
                continue;
            }

            Sequence start = log.NextBody(log.NeededFrom(ordered.Consumers));
            Sequence slot = start;
            while (slot < log.End && !IsNeeded(log, slot, ordered, cluster, waiting))
            {
                slot = log.NextBody(slot.Following);
            }

            if (slot > start)
            {
                passed.Add((log, slot));
            }
        }

        _waiting = waiting;
        return passed;
    }

    /// <summary>A batch that cannot be read in this round counts as needed.</summary>
    private bool IsNeeded(StreamLog log, Sequence slot, TopicRules ordered, ClusterFile cluster, Dictionary<StreamLog, Wait> waiting)
    {
        bool isLast = slot.Following == log.End;
        if (_waiting.TryGetValue(log, out Wait known) && known.Slot == slot && known.IsLast == isLast && IsNeeded(known.Run, ordered))
        {
            waiting[log] = known;
            return true;
        }

        if (_bytesLeft <= 0)
        {
            DueMs = journal.ClockMs;
            return true;
        }

        _bytesLeft -= BatchBytes + log.BodyLength(slot);
        if (StoredOrderRecords.TryRead(log, slot, ordered.Order!.Genesis, cluster.Limits) is not { } records)
        {
            DueMs = Math.Min(DueMs, journal.ClockMs + UnreadablePauseMs);
            return true;
        }

        foreach (OrderRecord record in records)
        {
            if (OrderHolds.NeededRun(record, isLast, run => IsNeeded(run, ordered)) is { } needed)
            {
                waiting[log] = new Wait(slot, isLast, needed);
                return true;
            }
        }

        return false;
    }

    /// <summary>Slots that the witness lacks are needed, because it may lag, unless a purge or a restore has taken them.</summary>
    private bool IsNeeded(SlotRun run, TopicRules ordered)
    {
        if (SlotRun.IsPurged(run.Stream, store.PurgedUpTo(ordered.Topic)))
        {
            return false;
        }

        bool isClosed = run.Stream.Incarnation.Counter < ordered.Cluster.Committee.EraStart;
        if (!store.TryFind(run.Stream.Id, out StreamLog? log))
        {
            return !isClosed;
        }

        ulong end = isClosed ? Math.Min(run.End.Value, log.End.Value) : run.End.Value;
        return end > Math.Max(log.NeededFrom(ordered.Consumers).Value, log.Floor.Value);
    }

    private readonly record struct Wait(Sequence Slot, bool IsLast, SlotRun Run);
}
