using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>The slots from the first up to the end, which is not one of them.</summary>
internal readonly record struct SlotRange(Sequence First, Sequence End)
{
    public bool IsEmpty => First >= End;

    /// <summary>Returns the parts of this range that another one lacks.</summary>
    public IEnumerable<SlotRange> Without(SlotRange other)
    {
        SlotRange[] parts = [new(First, other.First < End ? other.First : End), new(other.End > First ? other.End : First, End)];
        return parts.Where(part => !part.IsEmpty);
    }
}

/// <summary>H2: what the rounds of one file show to be deleted, and to be stored. The writer and the reader judge by it alike.</summary>
internal sealed class RoundSummary
{
    private readonly Dictionary<StreamHeader, (Sequence Slot, uint Seconds)> _floors = []; // bound: the streams that correct witnesses have listed
    private readonly Dictionary<StreamId, Sequence> _confirmed = []; // bound: the file's streams
    private readonly HashSet<Digest?> _orders = []; // bound: the rounds

    public ulong PurgedUpTo { get; private set; }

    /// <summary>The latest time of any of the heads.</summary>
    public long ShownAtMs { get; private set; }

    /// <summary>O12: what all the heads say about the topic's orders, or null if they differ.</summary>
    public Digest? Order => _orders.Count == 1 ? _orders.Single() : null;

    public static RoundSummary Of(IEnumerable<HeadRound> rounds, IEnumerable<HeldStream> file)
    {
        RoundSummary summary = new();
        foreach (HeadRound round in rounds)
        {
            summary.Add(round, file);
        }

        return summary;
    }

    /// <summary>Takes a round, and the streams that the file has before it.</summary>
    public void Add(HeadRound round, IEnumerable<HeldStream> file)
    {
        PurgedUpTo = Math.Max(PurgedUpTo, round.PurgedUpTo);
        ShownAtMs = Math.Max(ShownAtMs, round.LatestMs);
        _orders.Add(round.Order);
        Raise(_floors, round.Streams.Where(stream => !stream.Floor.IsFirst)
            .Select(stream => KeyValuePair.Create(stream.Header, (stream.Floor, stream.DeletedSeconds))));
        Raise(_confirmed, round.ConfirmedEndsOf(file));
    }

    public RoundSummary Add(RoundSummary other)
    {
        PurgedUpTo = Math.Max(PurgedUpTo, other.PurgedUpTo);
        ShownAtMs = Math.Max(ShownAtMs, other.ShownAtMs);
        _orders.UnionWith(other._orders);
        Raise(_floors, other._floors);
        Raise(_confirmed, other._confirmed);
        return this;
    }

    public bool IsPurged(StreamHeader stream) => HeadRound.IsPurged(stream.Incarnation, PurgedUpTo);

    /// <summary>Returns the lowest slot that is not deleted.</summary>
    public Sequence FloorOf(StreamHeader stream) => IsPurged(stream) ? new Sequence(Sequence.MaxValue) : _floors.GetValueOrDefault(stream).Slot;

    /// <summary>Returns an age that all which retention has deleted of a stream has reached.</summary>
    public TimeSpan DeletedAgeOf(StreamHeader stream) => TimeSpan.FromSeconds(_floors.GetValueOrDefault(stream).Seconds);

    /// <summary>Returns the number of a stream's last batches that no round confirms.</summary>
    public long UnconfirmedOf(HeldStream stream) => stream.Slots
        .Without(new SlotRange(Sequence.Zero, _confirmed.GetValueOrDefault(stream.Header.Id)))
        .Sum(slots => (long)(slots.End.Value - slots.First.Value));

    /// <summary>Returns the slots that retention has deleted and a file lacks.</summary>
    public IEnumerable<(StreamHeader Stream, SlotRange Slots)> DeletedOf(Func<StreamId, SlotRange> file) =>
        _floors.Where(floor => !IsPurged(floor.Key)).SelectMany(
            floor => new SlotRange(Sequence.Zero, floor.Value.Slot).Without(file(floor.Key.Id)), (floor, slots) => (floor.Key, slots));

    /// <summary>Returns the slots that a round calls for and a file lacks.</summary>
    public IEnumerable<(StreamId Stream, SlotRange Slots)> MissingOf(HeadRound round, Func<StreamId, SlotRange> file) =>
        round.Streams.SelectMany(
            stream => new SlotRange(FloorOf(stream.Header), stream.Due).Without(file(stream.Header.Id)),
            (stream, slots) => (stream.Header.Id, slots));

    /// <summary>Returns the heads that name more batches than a file has, or a later purge.</summary>
    public IEnumerable<ListedHead> DissentersIn(HeadRound round, Func<StreamId, SlotRange> file) => round.Heads.Where(one =>
        one.Head.PurgedUpTo > PurgedUpTo
        || Array.Exists(one.Entries, entry => entry.End > file(entry.Id).End && entry.End > FloorOf(entry.Header)));

    /// <summary>A liar's invented tip would cast doubt on every proof, so its head goes if the others say as much.</summary>
    public HeadRound WithoutDissenters(HeadRound round, Func<StreamId, SlotRange> file)
    {
        HeadRound agreeing = round.Without(DissentersIn(round, file));
        return agreeing.Promise == round.Promise && agreeing.PurgedUpTo == round.PurgedUpTo ? agreeing : round;
    }

    private static void Raise<TStream, TValue>(Dictionary<TStream, TValue> known, IEnumerable<KeyValuePair<TStream, TValue>> shown)
        where TStream : notnull
        where TValue : struct, IComparable<TValue>
    {
        foreach ((TStream stream, TValue value) in shown)
        {
            if (value.CompareTo(known.GetValueOrDefault(stream)) > 0)
            {
                known[stream] = value;
            }
        }
    }
}
