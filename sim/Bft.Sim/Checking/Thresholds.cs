using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// A party takes no step before enough witnesses have given it grounds, and stays within its windows. The checker counts
/// the frames that the party took in its present run, and computes every threshold from the plan.
/// </summary>
internal sealed class Thresholds : Checker
{
    /// <summary>A receiver may put off looking at a tip for a few ticks.</summary>
    private const int TipDelayTicks = 10;

    private const ulong DayMilliseconds = 24 * 3_600_000;

    private readonly Dictionary<int, Heard> _heard = [];
    private readonly Dictionary<(int Party, StreamId Stream), ulong> _certifiedEnds = [];
    private ulong _latestClock;

    public override string Name => "thresholds";

    private RunPlan Plan => Facts.Plan;

    public override void OnCrashed(int party) => _heard.Remove(party);

    public override void OnAdopted(int party, Committee committee)
    {
        // A receiver begins again with the new committee.
        if (Facts.IsReceiver(party))
        {
            _heard.Remove(party);
        }
    }

    public override void OnClock(int witness, long milliseconds) =>
        _latestClock = Math.Max(_latestClock, (ulong)milliseconds);

    public override void OnWatching(int receiver, int witnesses)
    {
#if PLANTED
        witnesses = Crypto.Planted.Is("canary-thresholds") ? 1 : witnesses;
#endif
        if (HeardBy(receiver).Ticks++ == 0 && witnesses < Facts.MembersFor(receiver).Responsive)
        {
            Fail($"{NameOf(receiver)} watches {witnesses} witnesses, and needs {Facts.MembersFor(receiver).Responsive} (R4).", receiver);
        }
    }

    public override void OnTaken(int party, int witness, ChannelKind channel, IFrame frame)
    {
        Heard heard = HeardBy(party);
        switch (frame)
        {
            case StandingFrame:
                heard.Standings.Add((Facts.EpochOf(party), witness));
                break;
            case GrantFrame grant when Facts.Sightings.Certificate(grant.Certificate.Span) is { Batch: var released }:
                Raise(party, released);
                break;
            case FetchedFrame fetched:
                heard.Of(fetched.Stream, witness);
                break;
            case TipFrame tip when Facts.IsReceiver(party):
                OnTip(heard, witness, tip.Certificate, isFollowed: channel == ChannelKind.Tips);
                break;
            case CertifiedFrame certified when Facts.IsReceiver(party):
                OnTip(heard, witness, certified.Certificate, isFollowed: false);
                break;
            case FloorFrame floor:
                OnTip(heard, witness, floor.Certificate, isFollowed: false);
                Told told = heard.Of(floor.Slot.Stream, witness);
                told.Floor = Math.Max(told.Floor, floor.Slot.Sequence.Value);
                break;
            default:
                break;
        }

        heard.Witnesses.Add(witness);
    }

    public override void OnBroadcast(int publisher, VerifiedBatch batch)
    {
        HashSet<(uint Epoch, int Witness)> standings = HeardBy(publisher).Standings;
        if (Facts.IsCorrect(publisher) && !standings.CountBy(standing => standing.Epoch).Any(count => count.Value >= Facts.MembersOf(count.Key)!.Responsive))
        {
            Fail($"{NameOf(publisher)} signed {batch.Reference} after {standings.Count} standings, and needs "
                + $"{Facts.MembersFor(publisher).Responsive} (P7).", publisher);
        }

        CheckWindow(publisher, batch.Reference, windows: 1, "signed", "P4");
    }

    public override void OnCovered(int publisher, BatchRef batch, VerifiedCertificate certificate) =>
        Raise(publisher, batch);

    public override void OnDelivered(int receiver, ReceivedBatch delivery, bool isPossibleRepeat)
    {
        BatchRef batch = delivery.Batch.Reference;
        int holders = HeardBy(receiver).About(batch.Stream).Values.Count(told => told.End > batch.Sequence.Value);
        if (holders <= Facts.MembersFor(receiver).FaultyMax)
        {
            Fail($"{NameOf(receiver)} delivered {batch} when it knew of {holders} witnesses that hold it (R5).", receiver);
        }
    }

    /// <summary>R4: a witness cannot lack the slots if it said nothing, or shows them and named no floor.</summary>
    public override void OnSkipped(int receiver, Skipped skipped)
    {
        Heard heard = HeardBy(receiver);
        SortedDictionary<int, Told> about = heard.About(skipped.Stream);
        int floors = about.Values.Count(told => told.Floor > skipped.First.Value);
        int lacking =
            heard.Witnesses.Count(witness => !about.TryGetValue(witness, out Told? told) || !Holds(witness, told));
        if (floors <= Facts.MembersFor(receiver).FaultyMax || lacking < Facts.MembersFor(receiver).Responsive)
        {
            Fail($"{NameOf(receiver)} skipped slots {skipped.First} to {skipped.Floor} of {skipped.Stream} when {floors} "
                + $"witnesses had named a floor and at most {lacking} lacked them (R4).", receiver);
        }

        // An old duplicate can show a lower tip again.
        bool Holds(int witness, Told told) =>
            Facts.IsCorrect(witness) && Plan.OldDuplicatePpm == 0 && told.Floor <= skipped.First.Value
            && told.Followed.Exists(tip => tip.End >= skipped.Floor.Value && tip.Tick + TipDelayTicks < heard.Ticks);
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        switch (record)
        {
            case CertificateRecord certificate:
                Raise(witness, certificate.Certificate.Batch);
                break;
            case JumpRecord jump:
                Raise(witness, jump.Certificate.Batch);
                CheckFloor(witness, jump.Certificate.Batch.Stream, jump.Certificate.Batch.Sequence.Following);
                break;
            case FloorRecord floor:
                CheckFloor(witness, floor.Header.Id, floor.Floor);
                break;
            case BatchRecord or AckRecord when RecordLog.AckedBy(record) is { } batch:
                CheckWindow(witness, batch.Reference, windows: 2, "acked", "W4");
                if (!Facts.IsBeyondModel
                    && batch.Statement.Header.Incarnation.Counter > _latestClock + DayMilliseconds)
                {
                    Fail($"{NameOf(witness)} acked {batch.Reference} more than a day ahead of all clocks (C3).", witness);
                }

                break;
            default:
                break;
        }
    }

    /// <summary>S3: the witness counts itself among those that lack the slot.</summary>
    private void CheckFloor(int witness, StreamId stream, Sequence floor)
    {
        SortedDictionary<int, Told> about = HeardBy(witness).About(stream);
        int floors = about.Values.Count(told => told.Floor > 0);

        // The record may be written some epochs after the floor was accepted.
        bool hasGrounds = Enumerable.Range(0, (int)Facts.EpochOf(witness) + 1).Select(epoch => Facts.MembersOf((uint)epoch)).Any(members =>
            members!.CountOf(about.Keys.Where(peer => about[peer].Floor > 0)) > members.FaultyMax && members.CountOf(about.Keys.Append(witness)) >= members.Responsive);
        if (!hasGrounds || about.Values.All(told => told.Floor < floor.Value))
        {
            Fail($"{NameOf(witness)} accepted the floor {floor} of {stream} when {about.Count} peers had answered and "
                + $"{floors} had named a floor (S3).", witness);
        }
    }

    private void CheckWindow(int party, BatchRef batch, int windows, string verb, string rule)
    {
        ulong end = _certifiedEnds.GetValueOrDefault((party, batch.Stream));
        if (Facts.IsCorrect(party) && batch.Sequence.Value >= end + (ulong)(windows * Plan.WindowSlots))
        {
            Fail($"{NameOf(party)} {verb} {batch} while slot {end} was not certified there ({rule}).", party);
        }
    }

    private void Raise(int party, BatchRef batch) => _certifiedEnds[(party, batch.Stream)] =
        Math.Max(_certifiedEnds.GetValueOrDefault((party, batch.Stream)), batch.Sequence.Value + 1);

    private void OnTip(Heard heard, int witness, ReadOnlyMemory<byte> certificate, bool isFollowed)
    {
        if (Facts.Sightings.Certificate(certificate.Span) is { Batch: var tip })
        {
            Told told = heard.Of(tip.Stream, witness);
            told.End = Math.Max(told.End, tip.Sequence.Value + 1);
            if (isFollowed)
            {
                told.Followed.Add((tip.Sequence.Value + 1, heard.Ticks));
            }
        }
    }

    private Heard HeardBy(int party)
    {
        if (!_heard.TryGetValue(party, out Heard? heard))
        {
            _heard.Add(party, heard = new Heard());
        }

        return heard;
    }

    /// <summary>What a party has taken from witnesses in its present run.</summary>
    private sealed class Heard
    {
        private readonly Dictionary<StreamId, SortedDictionary<int, Told>> _streams = [];

        public long Ticks { get; set; }

        public HashSet<int> Witnesses { get; } = [];

        public HashSet<(uint Epoch, int Witness)> Standings { get; } = [];

        public SortedDictionary<int, Told> About(StreamId stream) =>
            _streams.TryGetValue(stream, out SortedDictionary<int, Told>? about) ? about : _streams[stream] = [];

        public Told Of(StreamId stream, int witness) =>
            About(stream).TryGetValue(witness, out Told? told) ? told : About(stream)[witness] = new Told();
    }

    /// <summary>What one witness said about one stream.</summary>
    private sealed class Told
    {
        /// <summary>One above the highest certificate that it showed.</summary>
        public ulong End { get; set; }

        public ulong Floor { get; set; }

        /// <summary>The tips that it showed as a watched witness, and when.</summary>
        public List<(ulong End, long Tick)> Followed { get; } = [];
    }
}
