using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// H2, A1 to A3: no true export fails, none is called complete that lacks what all correct members stored, and no promised
/// message is deleted, skipped or purged.
/// </summary>
internal sealed class Proofs : Checker
{
    private const long Second = 1_000_000_000;
    private const int EraBits = 44;
    private const ulong Unconfirmed = (1UL << 62) - 1;

    private readonly Dictionary<(StreamId Stream, int Witness), ulong> _endsAtBegin = [];
    private readonly Dictionary<StreamId, ulong> _floors = [];
    private readonly Dictionary<StreamId, ulong> _holeEnds = [];
    private readonly List<Binding> _promises = [];
    private readonly HashSet<(Topic Topic, ulong Counter, int Era)> _purges = [];
    private readonly List<(int Witness, long At)> _starts = [];
    private Topic _topic;
    private bool _hasLostMemory;

    public override string Name => "proofs";

    public override bool HoldsBeyondModel => false;

    public TopicHistory History => field ??= new TopicHistory(Facts);

    private IEnumerable<SeenRecord> Published => Facts.Changes.Records.Where(record => record.Kind == SeenRecord.Promise);

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (Facts.Plan.HasProofs)
        {
            History.OnRecord(record);
            _hasLostMemory |= record is LostMemoryRecord;
            foreach (PurgeMark purge in record is PurgeRecord purged && Facts.IsCorrect(witness) ? purged.Marks : [])
            {
                _purges.Add((purge.Topic, purge.Counter, Facts.EraOf(Facts.EpochOf(witness))));
                CheckPurges();
            }
        }
    }

    public override void OnStored(int witness, StoredTip tip)
    {
        if (Facts.Plan.HasProofs)
        {
            History.OnStored(witness, tip);
        }
    }

    public override void OnChangeComplete(int admin, Slot change)
    {
        foreach (SeenRecord promise in Published.Where(record => record.Slot == change))
        {
            _promises.Add(new Binding(promise.Name, promise.Seconds, Facts.Now, Facts.Era) { Change = change });

            // A2: only the owner's own closings, a restore, and the word of f + 1 witnesses after a loss of data, leave streams out.
            ulong open = Math.Max(Facts.Changes.HighestClosingOf(promise.Name) + 1, (ulong)Facts.Era << EraBits);
            if (promise.Version != Unconfirmed && promise.Version > open && !_hasLostMemory)
            {
                Fail($"The promise of '{promise.Name}' begins at {promise.Version}, although no stream from {open} on is closed (A2).");
            }
        }
    }

    public override void OnReplayed(int witness, ulong mark, bool isDiskLost) => _starts.Add((witness, Facts.Now));

    public override void OnClock(int witness, long milliseconds) => ReadFloors(witness);

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is ListingFrame)
        {
            ReadFloors(from);
        }
    }

    public override void OnSkipped(int receiver, Skipped skipped) => CheckPromises(receiver, skipped.Stream, skipped.Floor.Value);

    /// <summary>The owner's admins sign a purge only with a quorum's consent, so a faulty member could make any of them count.</summary>
    public override void OnEnd()
    {
        IEnumerable<SeenRecord> purges = Facts.Changes.Records.Where(
            record => record.Kind == SeenRecord.Purge && Facts.Organisations.Any(owner => OwnRules.Counts(record, owner)));
        foreach (SeenRecord promise in Published.Where(one => purges.Any(purge =>
            purge.Name == one.Name && purge.Version >= one.Version && purge.Version >> EraBits == one.Version >> EraBits)))
        {
            Fail($"A quorum has called '{promise.Name}' append-only from the counter {promise.Version}, and has signed a purge above it (A2).");
        }
    }

    public void OnExportBegun(Topic topic)
    {
        _topic = topic;
        foreach (StreamHistory stream in History.Streams)
        {
            foreach ((int witness, ulong end) in stream.Ends)
            {
                _endsAtBegin[(stream.Id, witness)] = end;
            }
        }
    }

    public void OnTrueExportRejected(string problems) => Fail($"A true export of '{_topic}' is rejected (H2). {problems}");

    /// <summary>A round of heads says that a complete file must reach this end.</summary>
    public void OnDemanded(StreamHeader stream, ulong end)
    {
        if (end > (History.Find(stream.Id)?.End ?? 0) && !IsPurged(stream))
        {
            Fail($"Heads demand {end} slots of {stream.Id}, which no correct witness stores, so no true export can pass (H2).");
        }
    }

    /// <summary>The verifier has accepted a file with these batches, and heads of this epoch, which state a purge and a promise.</summary>
    public void OnCalledComplete(HashSet<Slot> file, uint epoch, ulong purgedUpTo, AppendOnlyPromise? promise)
    {
#if PLANTED
        file = Crypto.Planted.Is("canary-proofs") ? [] : file;
#endif
        foreach (StreamHistory stream in History.Streams.Where(one => one.Header!.Topic == _topic && one.Header.Incarnation.Counter > purgedUpTo))
        {
            ulong due = Facts.MembersOf(epoch)!.Members.Where(Facts.IsCorrect).Min(member => _endsAtBegin.GetValueOrDefault((stream.Id, member)));
            for (ulong slot = _floors.GetValueOrDefault(stream.Id); slot < due; slot++)
            {
                if (!file.Contains(new Slot(stream.Id, new Sequence(slot))))
                {
                    Fail($"An export is called complete without slot {slot} of {stream.Id}, which all correct members stored (H2).");
                }
            }
        }

        if (purgedUpTo > Facts.Purges.CounterOf(_topic) || (promise is not null && !IsMade(_topic, promise)))
        {
            Fail($"An export of '{_topic}' states a purge or a promise that nobody has made (H2).");
        }
    }

    /// <summary>B7: a verdict has stated a promise, which must hold from now on, until the next restore.</summary>
    public void OnPromiseStated(Topic topic, AppendOnlyPromise promise, int era)
    {
        if (!IsMade(topic, promise))
        {
            Fail($"An export of '{topic}' states a promise that nobody has made (H2).");
        }

        Binding stated = new(topic.Name, (ulong)(promise.Age?.TotalSeconds ?? 0), 0, era) { FirstCounter = promise.FirstCounter };
        if (!_promises.Exists(known => known with { Since = 0 } == stated))
        {
            _promises.Add(stated with { Since = Facts.Now });
            CheckPurges();
        }
    }

    /// <summary>Returns the highest floor that a correct witness has had, or end of a hole (B4).</summary>
    public ulong FloorOf(StreamId stream) => Math.Max(_floors.GetValueOrDefault(stream), _holeEnds.GetValueOrDefault(stream));

    /// <summary>A1: returns the highest age that a witness can give a slot, in nanoseconds. Each start counts as a second.</summary>
    public long AgeOf(StreamHistory stream, ulong slot)
    {
        long certifiedAt = stream.CertifiedAt.ElementAtOrDefault((int)slot);
        int starts = _starts.Where(start => start.At > certifiedAt).CountBy(start => start.Witness)
            .Select(witness => witness.Value).DefaultIfEmpty().Max();
        return Facts.Now - certifiedAt + (starts * Second);
    }

    private void CheckPurges()
    {
        foreach (Binding stated in _promises.Where(promise => promise.Change is null && _purges.Any(
            purge => purge.Topic.Name == promise.Topic && purge.Era == promise.Era && purge.Counter >= promise.FirstCounter)))
        {
            Fail($"A verdict calls '{stated.Topic}' append-only from the counter {stated.FirstCounter}, and a purge reaches that (A2).");
        }
    }

    private bool IsPurged(StreamHeader stream) => stream.Incarnation.Counter <= Facts.Purges.CounterOf(stream.Topic);

    private bool IsMade(Topic topic, AppendOnlyPromise stated)
    {
        Facts.Probe("export states a promise (A2)", -1);
        SeenRecord[] made = [.. Published.Where(one => one.Name == topic.Name)];
        return made.Any(one => one.Version <= stated.FirstCounter) && made.Any(one => one.Seconds == 0 || one.Seconds >= stated.Age?.TotalSeconds);
    }

    private void ReadFloors(int witness)
    {
        if (!Facts.Plan.HasProofs || !Facts.IsCorrect(witness) || Facts.ContentsOf(witness) is not { } contents)
        {
            return;
        }

        foreach (StreamLog log in Facts.Era > 0 ? contents.Store.Streams.Where(log => log.WholeFrom > log.Floor) : [])
        {
            _holeEnds[log.Header.Id] = Math.Max(log.WholeFrom.Value, _holeEnds.GetValueOrDefault(log.Header.Id));
        }

        foreach (StreamLog log in contents.Store.Streams.Where(log => log.Floor.Value > _floors.GetValueOrDefault(log.Header.Id)))
        {
            _floors[log.Header.Id] = log.Floor.Value;
            if (!Facts.Snapshots.IsLost(log.Header))
            {
                CheckPromises(witness, log.Header.Id, log.Floor.Value);
            }

            if (Facts.Plan.IsCombined && IsKeptWhole(log.Header.Topic) && !Facts.Snapshots.IsLostAt(witness, log.Header))
            {
                Fail($"{NameOf(witness)} has deleted slot {log.Floor.Preceding} of {log.Header.Id}, although nobody has asked for that (S2, B4).", witness);
            }
        }
    }

    /// <summary>Only junk can fill a share, and the records of an order have a share and an age of their own.</summary>
    private bool IsKeptWhole(Topic topic) => Facts.Plan.RetainBytes == 0 && !topic.Name.StartsWith(OwnRules.OrderPrefix, StringComparison.Ordinal)
        && !Facts.Changes.Records.Exists(record => record.Name == topic.Name && (record.HasLimit || record.Kind == SeenRecord.Consumers));

    /// <summary>An age is measured by the witnesses' clocks, so it is checked only in runs where those are steady.</summary>
    private void CheckPromises(int party, StreamId id, ulong floor)
    {
        if (History.Find(id) is not { } stream)
        {
            return;
        }

        long certifiedAt = stream.CertifiedAt.ElementAtOrDefault((int)floor - 1);
        long age = Facts.Plan.HasClockJumps || Facts.Plan.PausePpm > 0 ? long.MaxValue : AgeOf(stream, floor - 1);
        if (_promises.Exists(one => one.Topic == stream.Header!.Topic.Name && one.Since < certifiedAt && Binds(one, party)
            && stream.Header.Incarnation.Counter >= one.FirstCounter && (one.Seconds == 0 || age < (long)one.Seconds * Second)))
        {
            Fail($"{NameOf(party)} has deleted or skipped slot {floor - 1} of {id}, although its topic is append-only (A3).", party);
        }
    }

    /// <summary>B4: a restore may lose a promise, which then binds only the witnesses that have it again.</summary>
    private bool Binds(Binding promise, int party) => promise.Era == Facts.Era
        || (promise.Change is { } change && Facts.Changes.Rules.GetValueOrDefault(party)?.HasRead(change) == true);

    /// <summary>A promise that is complete or stated since a time. With 0 seconds it holds for ever.</summary>
    private sealed record Binding(string Topic, ulong Seconds, long Since, int Era)
    {
        /// <summary>The change that has made it, or null if a verdict has stated it.</summary>
        public Slot? Change { get; init; }

        public ulong FirstCounter { get; init; }
    }
}
