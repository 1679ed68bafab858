using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

/// <summary>
/// B2 to B6: after a restore, no earlier stream gets an ack, no witness falls silent, and nothing that a snapshot stores is lost.
/// Publishers go on, readers get all that the witnesses have in its order, and a reader that is ahead is told.
/// </summary>
internal sealed class Restores : Checker
{
    public const string Merged = "batch copied from a newer snapshot (B4)";
    public const string ReaderAhead = "reader ahead of a restored cluster (B6)";
    public const string Hole = "hole in a closed stream (B4)";

    private const int EraBits = 44;

    private readonly List<(int Witness, BatchRef Tip)> _due = []; // the snapshots' tips, if the faults pause for the last restore
    private readonly List<(int Witness, Slot Slot)> _bodies = []; // those of the last snapshots, if no correct witness deletes any
    private readonly List<BatchRef> _covered = []; // since the last restore
    private readonly SortedDictionary<(int Receiver, StreamId Stream), Sequence> _passed = [];
    private readonly SortedDictionary<(int Receiver, StreamId Stream), Sequence> _committed = [];
    private readonly HashSet<(int Receiver, StreamId Stream)> _warned = [];
    private uint _epoch;
    private ulong _era;

    public override string Name => "restores";

    /// <summary>The publishes that were completed since the start or the last restore.</summary>
    public int CoveredBatches => _covered.Count;

    public override bool IsSettled => !Facts.Plan.HasRestores || !Problems().Any();

    private IEnumerable<int> Core => Enumerable.Range(0, Facts.Parties.Count).Where(Facts.IsInCore);

    /// <summary>A member may find its disk damaged when it starts, and then shows its snapshot to nobody.</summary>
    private IEnumerable<(int Witness, BatchRef Tip)> Due => _due.Where(one => Facts.IsReliable(one.Witness) && !Facts.Purges.IsPurged(one.Tip.Stream));

    /// <summary>X1: a closing can lose a batch whose certificate no correct witness has yet.</summary>
    private IEnumerable<BatchRef> Covered => _covered.Where(batch => !Facts.Changes.IsClosed(batch.Stream));

    /// <param name="epoch">The epoch that the restore begins.</param>
    /// <param name="isCalm">Whether the members can reach each other until they have taken over.</param>
    /// <param name="members">The reliable members, whose disks are restored already.</param>
    public void OnRestored(uint epoch, bool isCalm, IEnumerable<int> members)
    {
        _epoch = epoch;
        _era++;
        _covered.Clear();
        _due.Clear();
        _bodies.Clear();
        foreach (int member in Facts.Plan.HasFalseFloors ? members : [])
        {
            foreach (StreamLog log in Facts.ContentsAfterPowerCut(member)!.Store.Streams)
            {
                IEnumerable<Slot> slots = Enumerable.Range(0, (int)log.End.Value).Select(slot => new Slot(log.Header.Id, new Sequence((ulong)slot)));
                _bodies.AddRange(slots.Where(slot => log.HasBody(slot.Sequence)).Select(slot => (member, slot)));
            }
        }

        foreach (int member in isCalm ? members : [])
        {
            _due.AddRange(Facts.ContentsAfterPowerCut(member)!.Store.Streams.Select(log => log.Tip).OfType<BatchRef>().Select(tip => (member, tip)));
        }

        if (_due.GroupBy(one => one.Tip.Stream).Any(tips => tips.DistinctBy(one => one.Tip).Skip(1).Any()))
        {
            Facts.Probe(Merged, -1);
        }
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (_era == 0 || !Facts.IsCorrect(witness) || !Facts.MembersOf(_epoch)!.Contains(witness))
        {
            return;
        }

        VerifiedStatement? acked = record is BatchRecord { AckBase: not null } batch ? batch.Batch.Statement : (record as AckRecord)?.Statement;
        if (acked?.Statement.Header.Incarnation.Counter >> EraBits < _era)
        {
            Fail($"{NameOf(witness)} acked {acked!.Reference}, whose stream began before the restore (B2).", witness);
        }
        else if (record is LostMemoryRecord)
        {
            Fail($"{NameOf(witness)} stops acking because of what it signed before the restore (B3).", witness);
        }
        else if (record is TakenOverRecord taken && taken.Epoch.Value == _epoch && Facts.IsReliable(witness))
        {
            CheckMerged(witness);
        }
    }

    public override void OnCovered(int publisher, BatchRef batch, VerifiedCertificate certificate)
    {
        if (Facts.Plan.HasRestores && certificate.Epoch.Value >= _epoch && Facts.IsCorrect(publisher))
        {
            _covered.Add(batch);
        }
    }

    public override void OnDelivered(int receiver, ReceivedBatch delivery, bool isPossibleRepeat)
    {
        if (!Facts.Plan.HasRestores)
        {
            return;
        }

        BatchStatement batch = delivery.Batch.Statement.Statement;
        StreamHeader header = batch.Header;
        bool isEarly = batch.Sequence > PassedBy(receiver, header.Id) || (batch.Ancestor is { Kind: AncestorKind.Link } link
            && PassedBy(receiver, new StreamHeader(header.Cluster, header.Publisher, header.Topic, link.Incarnation).Id) <= link.Sequence);
#if PLANTED
        isEarly |= Crypto.Planted.Is("canary-restores") && _era > 0;
#endif
        if (isEarly)
        {
            Fail($"{NameOf(receiver)} delivered {batch.Reference} without having delivered or reported what comes before it.", receiver);
        }

        Pass(receiver, header.Id, batch.Sequence.Following);
    }

    public override void OnSkipped(int receiver, Skipped skipped)
    {
        bool isKept = Due.Select(one => one.Tip).Concat(Covered).Any(tip => tip.Stream == skipped.Stream && tip.Sequence >= skipped.First);
        bool isCurrent = Facts.EpochOf(receiver) >= _epoch;
        if (skipped.IsLost ? _era == 0 || (isKept && isCurrent) : isKept && isCurrent && !Facts.Plan.HasRetention)
        {
            Fail($"{NameOf(receiver)} skipped slot {skipped.First} of {skipped.Stream}, which is neither lost nor deleted (B6).", receiver);
        }

        if (isCurrent && Due.Any() && _bodies.Exists(one => Facts.IsReliable(one.Witness)
            && one.Slot.Stream == skipped.Stream && one.Slot.Sequence >= skipped.First && one.Slot.Sequence < skipped.Floor))
        {
            Fail($"{NameOf(receiver)} skipped slots {skipped.First} to {skipped.Floor} of {skipped.Stream}, which only a liar has deleted (B4).", receiver);
        }

        Pass(receiver, skipped.Stream, skipped.Floor);
    }

    public override void OnCommitted(int receiver, StreamId stream, Sequence next) => _committed[(receiver, stream)] = next;

    public override void OnBeyondEnd(int receiver, IReadOnlyList<Slot> batches)
    {
        _warned.UnionWith(batches.Select(batch => (receiver, batch.Stream)));
        if (_era > 0)
        {
            Facts.Probe(ReaderAhead, receiver);
        }
    }

    public override void OnEnd()
    {
        if (Facts.Plan.HasRestores && Problems().FirstOrDefault() is { } problem)
        {
            Fail(problem);
        }

        foreach (int witness in Facts.Plan.HasRestores ? Core.Where(Facts.IsWitness) : [])
        {
            CheckBodies(witness);
            CheckHoles(witness);
        }
    }

    /// <summary>B4: no floor deletes what a snapshot stores, whether the members reach each other or not.</summary>
    private void CheckBodies(int witness)
    {
        foreach ((_, Slot slot) in _bodies.Where(one => one.Witness == witness && Facts.IsReliable(witness)))
        {
            if (Facts.ContentsOf(witness) is { } contents && !(contents.Store.TryFind(slot.Stream, out StreamLog? log) && log.HasBody(slot.Sequence)))
            {
                Fail($"{NameOf(witness)} has deleted {slot}, which its snapshot stores and its policy keeps (B4).", witness);
            }
        }
    }

    /// <summary>All that a stream with a hole claims to have must verify, also after a replay.</summary>
    private void CheckHoles(int witness)
    {
        if (!Facts.IsReliable(witness) || Facts.ContentsOf(witness) is not { } contents || contents.Store.Streams.All(log => log.Bodiless.Count == 0))
        {
            return;
        }

        Facts.Probe(Hole, witness);
        foreach (StreamLog log in contents.Store.Streams.Concat(Facts.ContentsAfterPowerCut(witness)?.Store.Streams ?? []))
        {
            if (new ReadBack(Facts).FindFault(log, mayBeDamaged: false) is { } fault)
            {
                Fail($"{NameOf(witness)} {fault}.", witness);
            }
        }
    }

    private Sequence PassedBy(int receiver, StreamId stream) => _passed.GetValueOrDefault((receiver, stream));

    private void Pass(int receiver, StreamId stream, Sequence next)
    {
        if (next > PassedBy(receiver, stream))
        {
            _passed[(receiver, stream)] = next;
        }
    }

    private void CheckMerged(int witness)
    {
        CheckBodies(witness);
        WitnessContents contents = Facts.ContentsOf(witness)!;
        if (contents.IsDiskFull && Due.Any(one => !contents.Store.IsStored(one.Tip.Slot)))
        {
            // B4: a member does not wait for what it has no room for.
            Excuse("a disk is full at the take-over");
            _due.Clear();
        }

        foreach ((int source, BatchRef tip) in Due)
        {
            StreamWitness? stream = contents.Role.Find(tip.Stream);
            if (!(stream?.RecordedTip?.Sequence >= tip.Sequence) || (!Facts.Plan.HasRetention && !stream.BodiesFrom.IsFirst))
            {
                Fail($"{NameOf(witness)} took over without all up to {tip}, which the snapshot of {NameOf(source)} has (B4).", witness, source);
            }
        }
    }

    private IEnumerable<string> Problems()
    {
        if (!Facts.AreChangesDone)
        {
            yield return "A restore or a change of committee was never completed.";
        }

        int[] witnesses = [.. Core.Where(Facts.IsWitness)];
        foreach (int publisher in Core.Where(party => Facts.IsPublisher(party) && Facts.Outstanding(party) > 0))
        {
            yield return $"{NameOf(publisher)} still waits for its batches to be certified after the restore (B5).";
        }

        foreach (BatchRef batch in Due.Select(one => one.Tip).Concat(Covered).Where(batch => !witnesses.All(one => Stores(one, batch.Slot))))
        {
            yield return $"Not all witnesses of the core store {batch}.";
        }

        foreach (StreamLog log in Facts.ContentsOf(witnesses[0])?.Store.Streams ?? [])
        {
            foreach (int receiver in Core.Where(party => Facts.IsReceiver(party) && Facts.TopicOf(party) == log.Header.Topic))
            {
                Slot next = new(log.Header.Id, PassedBy(receiver, log.Header.Id));
                if (witnesses.All(witness => Stores(witness, next)))
                {
                    yield return $"The whole core stores slot {next}, and {NameOf(receiver)} never delivered it (B6).";
                }
            }
        }

        // A watched witness that still shows the batch keeps a reader from knowing that it is lost.
        bool hasLiar = Facts.Plan.Byzantine.Any(kind => kind != AdversaryKind.Silent);
        foreach (((int receiver, StreamId stream), Sequence next) in _committed.Where(one => !hasLiar && !_warned.Contains(one.Key)))
        {
            if (Facts.IsInCore(receiver) && !Enumerable.Range(0, Facts.Plan.AllWitnesses).Any(one => Stores(one, new Slot(stream, next.Preceding))))
            {
                yield return $"{NameOf(receiver)} was not told that slot {next.Preceding} of {stream} is lost (R10).";
            }
        }
    }

    private bool Stores(int witness, Slot slot) => Facts.StoredTip(witness, slot.Stream)?.Sequence >= slot.Sequence;
}
