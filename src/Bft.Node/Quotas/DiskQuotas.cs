using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>Keeps everybody within their shares of the disk. It runs on the core's thread, except where a member says otherwise.</summary>
/// <remarks>
/// It has the <see cref="DiskLedger"/> measured when that is due, and asks <see cref="ShareRules"/> about each share. The
/// deletions go to retention. The refusals are kept for the validators, which ask before they verify a batch.
/// </remarks>
internal sealed class DiskQuotas
{
    /// <summary>The needed messages are measured soon after a change, and less often the more streams there are.</summary>
    private const int NeededPauseTicks = 5, StreamsPerTick = 256;

    private const int RecordTicks = 50;
    private const int AppendOnlyTicks = 250;

    private readonly BatchStore _store;
    private readonly Func<ClusterFile> _cluster;
    private volatile Dictionary<ShareId, string> _fullOfNeeded = []; // with the reasons; bound: the ledger's shares
    private volatile HashSet<ShareId> _fullOfAppendOnly = []; // bound: the same
    private long _tick;
    private long _measureAt;
    private long _recordAt;

    /// <param name="journal">Records the consumers' positions, and makes the deletions.</param>
    /// <param name="store">Has the streams.</param>
    /// <param name="cluster">Returns the witness's present settings.</param>
    /// <param name="ledger">Of the same store.</param>
    /// <param name="policies">The topics' own retentions. Without them, no share deletes.</param>
    public DiskQuotas(WitnessJournal journal, BatchStore store, Func<ClusterFile> cluster, DiskLedger ledger, RetentionPolicies? policies)
    {
        _store = store;
        _cluster = cluster;
        Ledger = ledger;
        Consumers = new ConsumerPositions(journal, store, cluster);
        journal.SharedRetention = mayDelete => policies is null ? [] : PlanDeletions(new ShareDeletions(cluster(), policies, mayDelete));
    }

    public DiskLedger Ledger { get; }

    public ConsumerPositions Consumers { get; }

    /// <summary>Positions that wait for their record can wait for the next second, because they are recorded only that often.</summary>
    public bool IsIdle => !Consumers.HasChanged && _fullOfNeeded.Count == 0;

    /// <summary>A4, M2: returns why a batch is refused for good, or null. Any thread may call it.</summary>
    public ExceededLimit? WhyRefused(StreamHeader stream, Slot slot)
    {
        if (IsAppendOnlyFull(stream) && !_store.IsStored(slot))
        {
            return ExceededLimit.AppendOnly;
        }

        // A sender of mail does not wait for room, because the recipient may stay away.
        return WhyNoRoom(stream) is not null && Payers.IsMailbox(stream.Topic) && !_store.IsStored(slot) ? ExceededLimit.Mailbox : null;
    }

    /// <summary>U3: returns why a stream's publisher must wait, or null. Any thread may call it.</summary>
    public string? WhyNoRoom(StreamHeader stream)
    {
        Dictionary<ShareId, string> full = _fullOfNeeded;
        if (full.Count == 0)
        {
            return null;
        }

        ClusterFile cluster = _cluster();
        return ConsumerPositions.ConsumersOf(stream.Topic, cluster) is []
            ? null
            : full.GetValueOrDefault(Payers.InTopic(stream, cluster)) ?? full.GetValueOrDefault(Payers.Needed(stream, cluster));
    }

    /// <summary>Call it once the directory is in force, before the witness serves anybody.</summary>
    public void Start() => MeasureAppendOnly();

    public void OnStored(StreamHeader stream)
    {
        Consumers.OnStored(stream);
        if (_cluster().RulesOf(stream.Topic).EnforcedPromise is null || !_store.TryFind(stream.Id, out StreamLog? log))
        {
            return;
        }

        for (Share? share = Ledger.CountAppendOnly(log); share is not null; share = share.Whole)
        {
            if (IsRefused(share) && !_fullOfAppendOnly.Contains(share.Id))
            {
                _fullOfAppendOnly = [.. _fullOfAppendOnly, share.Id];
            }
        }
    }

    public void OnTick()
    {
        _tick++;
        if (_tick >= _recordAt && Consumers.UnrecordedCount > 0)
        {
            _recordAt = _tick + RecordTicks + (Consumers.UnrecordedCount / StreamsPerTick);
            Consumers.Record();
        }

        if (_tick >= _measureAt && (Consumers.IsOutdated || _fullOfNeeded.Count > 0))
        {
            int mailStreams = Consumers.Refresh();
            _fullOfNeeded = ReasonsFor(Ledger.MeasureNeeded(Consumers.Topics, out int streams).Where(IsRefused));
            _measureAt = _tick + NeededPauseTicks + ((mailStreams + streams + _store.Topics.Count) / StreamsPerTick);
        }

        if (_tick % AppendOnlyTicks == 0 && !_cluster().Directory.Promises.Made.IsEmpty)
        {
            MeasureAppendOnly();
        }
    }

    private static bool IsRefused(Share share) => ShareRules.Judge(share) == ShareVerdict.Refuse;

    private List<DeletionPlan> PlanDeletions(ShareDeletions deletions)
    {
        foreach (Share share in Ledger.MeasureStored().Where(share => ShareRules.Judge(share) == ShareVerdict.Delete))
        {
            deletions.Fit(share, Ledger);
        }

        return deletions.Plans;
    }

    private void MeasureAppendOnly() => _fullOfAppendOnly = [.. Ledger.MeasureAppendOnly().Where(IsRefused).Select(share => share.Id)];

    private bool IsAppendOnlyFull(StreamHeader stream)
    {
        HashSet<ShareId> full = _fullOfAppendOnly;
        if (full.Count == 0)
        {
            return false;
        }

        ClusterFile cluster = _cluster();
        ShareId id = Payers.AppendOnly(stream, cluster);
        bool isFull = full.Contains(id) || (id.Kind == ShareKind.OrdererInOrder && full.Contains(Payers.AllOrders(id)));
        return isFull && cluster.RulesOf(stream.Topic).EnforcedPromise is not null;
    }

    /// <summary>The senders in one topic get the same reason, which is made once because that may read the index.</summary>
    private Dictionary<ShareId, string> ReasonsFor(IEnumerable<Share> full)
    {
        Dictionary<ShareId, string> reasons = [];
        foreach (IGrouping<Share, Share> parts in full.GroupBy(share => share.Whole ?? share))
        {
            Share share = parts.Key;
            string reason = share.Id.Kind switch
            {
                ShareKind.NeededOfSender => "the mailbox is full",
                ShareKind.NeededInTopic => $"the topic's retainBytes is used up, because {Consumers.Blame(share.Largest!)}",
                _ => $"the retainBytes of {share.Id.Owner} is used up, because {Consumers.Blame(share.Largest!)}",
            };
            foreach (Share part in parts)
            {
                reasons[part.Id] = reason;
            }
        }

        return reasons;
    }
}
