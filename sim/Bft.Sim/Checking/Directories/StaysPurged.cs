using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

/// <summary>
/// X1 to X6: only what the owner has ordered is purged. A party that has purged a stream never acks, stores or delivers
/// anything of it again, and a complete purge reaches every witness and cursor of the core.
/// </summary>
internal sealed class StaysPurged : Checker
{
    private readonly List<(int Witness, PurgeMark Purge)> _unsealed = [];
    private readonly List<(int Witness, PurgeMark Purge, ulong Mark)> _unflushed = [];
    private readonly Dictionary<(int Party, Topic Topic), ulong> _durable = [];
    private readonly List<(Topic Topic, ulong Counter, uint Epoch)> _complete = [];
    private readonly Dictionary<(int Admin, string Topic), (uint Epoch, ulong Counter)> _due = [];

    public override string Name => "stays-purged";

    public override bool HoldsBeyondModel => false;

    public override bool IsSettled => !Laggards().Any();

    private PurgeLedger Purges => Facts.Purges;

    /// <summary>B8: a restore may lose a purge, and nobody repeats it.</summary>
    private IEnumerable<(Topic Topic, ulong Counter, uint Epoch)> Complete => _complete.Where(purge => Facts.EraOf(purge.Epoch) == Facts.Era);

    /// <summary>X1: whatever the liars propose, a purge covers the streams that all correct members store.</summary>
    public override void OnPurgeBegun(int admin, Topic topic) => _due[(admin, topic.Name)] = (
        Facts.EpochOf(admin),
        Facts.MembersFor(admin).Members.Where(Facts.IsCorrect).Min(member => Facts.ContentsOf(member)?.Store.Streams
            .Where(log => log.Header.Topic == topic && log.Tip is not null)
            .Max(log => (ulong?)log.Header.Incarnation.Counter) ?? 0));

    /// <summary>A later command may adopt an old purge, for which it asks nobody.</summary>
    public override void OnCommandEnded(CommandStory command)
    {
        foreach ((int, string) key in _due.Keys.Where(key => key.Admin == command.Admin).ToArray())
        {
            _due.Remove(key);
        }
    }

    public override void OnChangeComplete(int admin, Slot change)
    {
        foreach (SeenRecord purge in Facts.Changes.Records.Where(one => one.Slot == change && one.Kind == SeenRecord.Purge))
        {
            _complete.Add((new Topic(purge.Name), purge.Version, Facts.EpochOf(admin)));
            (uint epoch, ulong due) = _due.GetValueOrDefault((admin, purge.Name));
            if (epoch == Facts.EpochOf(admin) && purge.Version < due)
            {
                Fail($"{NameOf(admin)} purged '{purge.Name}' up to {purge.Version}, and not up to {due} (X1).", admin);
            }
        }
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        foreach (PurgeMark purge in (record as PurgeRecord)?.Marks ?? [])
        {
            Facts.Probe("topic purged (X2)", witness);
            Apply(witness, purge.Topic, purge.Counter);
            _unsealed.Add((witness, purge));
        }

        BatchRef? batch = record switch
        {
            BatchRecord stored => stored.Batch.Reference,
            AckRecord ack => ack.Statement.Reference,
            CertificateRecord tip => tip.Certificate.Batch,
            JumpRecord jump => jump.Certificate.Batch,
            ReservedRecord reserved => reserved.Original.Reference,
            _ => null,
        };
        if (batch is { } again && Purges.IsPurgedAt(witness, again.Stream))
        {
            string verb = RecordLog.AckedBy(record) is null ? "stores" : "acks";
            Fail($"{NameOf(witness)} {verb} {again} in a stream that it has purged (X2).", witness);
        }

        if (record is TakenOverRecord { Epoch.Value: var epoch } && Facts.IsCorrect(witness) && Complete.Any(
            purge => purge.Epoch < epoch && Purges.InForce.GetValueOrDefault((witness, purge.Topic)) < purge.Counter))
        {
            Fail($"{NameOf(witness)} finishes its take-over without a purge that is complete (E13).", witness);
        }
    }

    public override void OnSealed(int witness, ulong mark)
    {
        _unflushed.AddRange(_unsealed.Where(one => one.Witness == witness).Select(one => (witness, one.Purge, mark)));
        _unsealed.RemoveAll(one => one.Witness == witness);
    }

    public override void OnDurable(int witness, ulong mark)
    {
        foreach ((_, PurgeMark purge, _) in _unflushed.Where(one => one.Witness == witness && one.Mark <= mark))
        {
            OnPurgeSaved(witness, purge.Topic, purge.Counter);
        }

        _unflushed.RemoveAll(one => one.Witness == witness && one.Mark <= mark);
    }

    public override void OnPurgeSaved(int party, Topic topic, ulong counter) =>
        _durable[(party, topic)] = Math.Max(counter, _durable.GetValueOrDefault((party, topic)));

    public override void OnCrashed(int party)
    {
        _unsealed.RemoveAll(one => one.Witness == party);
        _unflushed.RemoveAll(one => one.Witness == party);
        foreach ((int, Topic) key in Purges.InForce.Keys.Where(key => key.Party == party).ToArray())
        {
            Purges.InForce[key] = _durable.GetValueOrDefault(key);
        }
    }

    /// <summary>A crash may have kept a purge that was not durable, so the witness is asked what it has restored.</summary>
    public override void OnReplayed(int witness, ulong mark, bool isDiskLost)
    {
        foreach ((_, Topic topic) in Purges.InForce.Keys.Where(key => key.Party == witness).ToArray())
        {
            ulong restored = Facts.ContentsOf(witness)?.Role.Purged.CounterOf(topic) ?? 0;
            if (isDiskLost && Facts.Era > 0)
            {
                _durable[(witness, topic)] = restored;
            }

            if (Facts.IsCorrect(witness) && restored < _durable.GetValueOrDefault((witness, topic)))
            {
                Fail($"{NameOf(witness)} came back without its purge of '{topic}' (X2).", witness);
            }

            Purges.InForce[(witness, topic)] = 0;
            Apply(witness, topic, restored);
        }

        CheckStore(witness);
    }

    public override void OnPurgeLearned(int receiver, ulong counter, IReadOnlyList<StreamId> gone)
    {
        Apply(receiver, Facts.TopicOf(receiver), counter);
        foreach (StreamId stream in gone.Where(stream => Facts.Sightings.AnyOf(stream)?.Topic == Facts.TopicOf(receiver)))
        {
            Facts.Probe("receiver forgets a purged stream (X6)", receiver);
            if (!Purges.IsPurgedAt(receiver, stream))
            {
                Fail($"{NameOf(receiver)} forgets {stream}, which its purge does not cover (X6).", receiver);
            }
        }
    }

    public override void OnDelivered(int receiver, ReceivedBatch delivery, bool isPossibleRepeat)
    {
        if (Purges.IsPurgedAt(receiver, delivery.Batch.Reference.Stream))
        {
            Fail($"{NameOf(receiver)} delivered {delivery.Batch.Reference} after it had learned of its purge (X6).", receiver);
        }
    }

    public override void OnEnd()
    {
        foreach ((int party, Topic topic) in Laggards())
        {
            Fail($"{NameOf(party)} has never finished the purge of '{topic}' (X3, X6).", party);
        }

        for (int witness = 0; witness < Facts.Plan.AllWitnesses; witness++)
        {
            CheckStore(witness);
        }
    }

    private void Apply(int party, Topic topic, ulong counter)
    {
        bool isOrdered = counter == 0 || Facts.Changes.Records.Exists(record =>
            record.Kind == SeenRecord.Purge && record.Name == topic.Name && record.Version >= counter
            && Facts.Changes.IsCertified(record.Slot) && Facts.Organisations.Any(owner => OwnRules.Counts(record, owner)));
#if PLANTED
        isOrdered &= !Crypto.Planted.Is("canary-stays-purged");
#endif
        if (isOrdered)
        {
            Purges.Add(party, topic, counter);
        }
        else
        {
            Fail($"{NameOf(party)} purges '{topic}' up to {counter}, which its owner has not ordered (X1, X3).", party);
        }
    }

    private void CheckStore(int witness)
    {
        if (Facts.ContentsOf(witness)?.Store.Streams.FirstOrDefault(log => Purges.IsPurgedAt(witness, log.Header.Id)) is { } kept)
        {
            Fail($"{NameOf(witness)} still stores {kept.Header.Id}, which it has purged (X2).", witness);
        }
    }

    /// <summary>X3: what one member of the core has purged must reach the others, even if the command never returned.</summary>
    private IEnumerable<(Topic Topic, ulong Counter, bool IsComplete)> MadeInCore() => Purges.InForce
        .Where(one => Facts.IsWitness(one.Key.Party) && Facts.IsInCore(one.Key.Party) && (Facts.Era == 0 || IsStored(one.Key.Topic, one.Value)))
        .Select(one => (one.Key.Topic, one.Value, false)).Distinct();

    /// <summary>X3: a snapshot may have a purge's counter although no snapshot has its change, and one member's word is not enough.</summary>
    private bool IsStored(Topic topic, ulong counter) => Facts.Changes.Records.Exists(record =>
        record.Kind == SeenRecord.Purge && record.Name == topic.Name && record.Version >= counter
        && Enumerable.Range(0, Facts.Plan.AllWitnesses).Any(
            witness => Facts.IsInCore(witness) && Facts.StoredTip(witness, record.Slot.Stream)?.Sequence >= record.Slot.Sequence));

    private IEnumerable<(int Party, Topic Topic)> Laggards() =>
        from purge in Complete.Select(one => (one.Topic, one.Counter, IsComplete: true)).Concat(MadeInCore())
        from party in Enumerable.Range(0, Facts.Parties.Count).Where(Facts.IsInCore)
        where Facts.IsWitness(party)
            ? Purges.InForce.GetValueOrDefault((party, purge.Topic)) < purge.Counter
            : purge.IsComplete && Facts.IsReceiver(party) && Facts.TopicOf(party) == purge.Topic
                && Facts.SavedStreamsOf(party).Any(stream => Purges.Covers(stream, _ => purge.Counter))
        select (party, purge.Topic);
}
