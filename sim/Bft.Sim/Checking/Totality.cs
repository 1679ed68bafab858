using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// What one correct receiver delivered, every correct receiver of the topic delivers in time, though the first crashed right after. So it must not deliver before f + 1 witnesses
/// showed it that they hold the slot (R5).
/// </summary>
internal sealed class Totality : Checker
{
    private const long MinuteNanoseconds = 60_000_000_000;

    private readonly Dictionary<Slot, (Topic Topic, int First)> _slots = [];
    private readonly HashSet<(int Receiver, Slot Slot)> _done = [];
    private readonly List<BatchStatement> _ofTenants = [];
    private readonly SkippedSlots _skipped = new();
    private readonly List<(int Receiver, Skipped Skipped, long At)> _skips = [];
    private readonly Told _floors = new();
    private readonly Told _shown = new(); // certificates

    public override string Name => "totality";

    public override bool HoldsBeyondModel => false;

    public override void OnDelivered(int receiver, ReceivedBatch delivery, bool isPossibleRepeat)
    {
        Slot slot = delivery.Batch.Reference.Slot;
        bool isFirst = _slots.TryAdd(slot, (Facts.TopicOf(receiver), receiver));
#if PLANTED
        if (Crypto.Planted.Is("canary-totality") && !isFirst)
        {
            return;
        }
#endif
        _done.Add((receiver, slot));
        int holders = _shown.CountOf(receiver, slot);
        if (holders < OneCorrect(receiver))
        {
            Fail($"{NameOf(receiver)} delivered slot {slot}, which {holders} witnesses had shown it that they hold (R5).", receiver);
        }
    }

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (Facts.IsReceiver(to) && Facts.IsWitness(from))
        {
            foreach (SeenCertificate certificate in Facts.Sightings.Of(from, frame).Certificates)
            {
                _shown.Add(from, to, certificate.Batch.Slot);
            }
        }

        if (frame is FloorFrame { Slot: var floor } && Facts.IsReceiver(to))
        {
            _floors.Add(from, to, floor);
        }
    }

    /// <summary>R4: the lowest floor named is used, and f + 1 witnesses named one, unless retention outruns the receiver.</summary>
    public override void OnSkipped(int receiver, Skipped skipped)
    {
        int named = _floors.CountOf(receiver, new Slot(skipped.Stream, skipped.Floor));
        if (named < OneCorrect(receiver) && (named == 0 || !IsWithinOneRise(receiver, skipped)))
        {
            Fail($"{NameOf(receiver)} skipped slots {skipped.First} to {skipped.Floor} of {skipped.Stream}, though {named} witnesses named so high a floor (R4).", receiver);
        }

        _skipped.Add(receiver, skipped);
        _skips.Add((receiver, skipped, Facts.Now));
    }

    public override void OnTenantSigned(int tenant, VerifiedBatch batch) => _ofTenants.Add(batch.Statement.Statement);

    public override bool IsSettled => !_slots.Any(entry => FirstLacking(entry.Key, entry.Value.Topic) >= 0) && !_ofTenants.Exists(IsStuck);

    public override void OnEnd()
    {
        if (_ofTenants.Find(IsStuck) is { Reference.Slot: var stuck, Header.Topic: var itsTopic })
        {
            int reader = FirstLacking(stuck, itsTopic);
            Fail($"The whole core stores slot {stuck}, and {NameOf(reader)} never delivered it (R4, X6).", reader);
        }

        foreach ((Slot slot, (Topic topic, int first)) in _slots.OrderBy(entry => entry.Key.Stream).ThenBy(entry => entry.Key.Sequence))
        {
            if (FirstLacking(slot, topic) is var receiver and >= 0)
            {
                Fail($"{NameOf(first)} delivered slot {slot}, and {NameOf(receiver)} never did.", receiver, first);
                return;
            }
        }
    }

    /// <summary>Tenants link to purged streams, and all receivers may be stuck behind one alike.</summary>
    private bool IsStuck(BatchStatement batch) => FirstLacking(batch.Reference.Slot, batch.Header.Topic) >= 0
        && Enumerable.Range(0, Facts.Plan.AllWitnesses).Where(Facts.IsInCore)
            .All(witness => Facts.StoredTip(witness, batch.Header.Id)?.Sequence >= batch.Sequence);

    /// <summary>f + 1 of the committee that a receiver knows.</summary>
    private int OneCorrect(int receiver) => Facts.MembersFor(receiver).FaultyMax + 1;

    /// <summary>
    /// R4: a receiver that has skipped within the last minute, and now finds the floors of n − f witnesses above it again, may take one
    /// witness's floor. That may exceed the floor that f + 1 named by no more than this has risen since.
    /// </summary>
    private bool IsWithinOneRise(int receiver, Skipped skipped)
    {
        ulong[] above = [.. _floors.Of(receiver, skipped.Stream).Where(floor => floor > skipped.First).Select(floor => floor.Value).OrderDescending()];
        return above.Length >= Facts.MembersFor(receiver).Responsive && _skips.Exists(earlier =>
            earlier.Receiver == receiver && earlier.Skipped.Stream == skipped.Stream && Facts.Now - earlier.At <= MinuteNanoseconds
            && skipped.Floor.Value + earlier.Skipped.Floor.Value <= 2 * above[OneCorrect(receiver) - 1]);
    }

    /// <summary>A receiver in the core that has neither delivered nor skipped the slot; −1 when there is none.</summary>
    private int FirstLacking(Slot slot, Topic topic)
    {
        for (int receiver = 0; receiver < Facts.Parties.Count; receiver++)
        {
            if (Facts.IsReceiver(receiver) && Facts.IsInCore(receiver) && Facts.TopicOf(receiver) == topic
                && !_done.Contains((receiver, slot)) && !_skipped.Contains(receiver, slot)
                    && !Facts.Purges.IsPurgedAt(receiver, slot.Stream))
            {
                return receiver;
            }
        }

        return -1;
    }

    /// <summary>The highest slot that each witness named to each receiver, whether that arrived or not.</summary>
    private sealed class Told
    {
        private readonly Dictionary<(int Receiver, StreamId Stream), SortedDictionary<int, Sequence>> _highest = [];

        public void Add(int witness, int receiver, Slot slot)
        {
            if (!_highest.TryGetValue((receiver, slot.Stream), out SortedDictionary<int, Sequence>? highest))
            {
                highest = [];
                _highest.Add((receiver, slot.Stream), highest);
            }

            highest[witness] = highest.TryGetValue(witness, out Sequence known) && known > slot.Sequence ? known : slot.Sequence;
        }

        public IEnumerable<Sequence> Of(int receiver, StreamId stream) => _highest.GetValueOrDefault((receiver, stream))?.Values.AsEnumerable() ?? [];

        /// <summary>Witnesses that named this slot or a higher one.</summary>
        public int CountOf(int receiver, Slot slot) =>
            _highest.TryGetValue((receiver, slot.Stream), out SortedDictionary<int, Sequence>? highest) ? highest.Values.Count(named => named >= slot.Sequence) : 0;
    }
}
