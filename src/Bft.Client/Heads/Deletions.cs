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

/// <summary>H2: what the rounds of one file show to be deleted. The writer and the reader judge by it alike.</summary>
internal sealed class Deletions
{
    private readonly Dictionary<StreamId, Sequence> _floors = []; // bound: the streams that correct witnesses have listed

    public ulong PurgedUpTo { get; private set; }

    /// <summary>The latest time of any of the heads.</summary>
    public long ShownAtMs { get; private set; }

    public static Deletions Of(params IEnumerable<HeadRound> rounds)
    {
        Deletions deletions = new();
        foreach (HeadRound round in rounds)
        {
            deletions.Add(round);
        }

        return deletions;
    }

    public void Add(HeadRound round) => Raise(
        round.PurgedUpTo, round.Heads.Max(one => one.Head.TimeMs),
        round.Streams.Select(stream => KeyValuePair.Create(stream.Header.Id, stream.Floor)));

    public Deletions Add(Deletions other)
    {
        Raise(other.PurgedUpTo, other.ShownAtMs, other._floors);
        return this;
    }

    public bool IsPurged(StreamHeader stream) => HeadRound.IsPurged(stream.Incarnation, PurgedUpTo);

    /// <summary>Returns the lowest slot that is not deleted.</summary>
    public Sequence FloorOf(StreamHeader stream) => IsPurged(stream) ? new Sequence(Sequence.MaxValue) : _floors.GetValueOrDefault(stream.Id);

    /// <summary>Returns the slots that a round calls for and a file lacks.</summary>
    public IEnumerable<(StreamId Stream, SlotRange Slots)> MissingOf(HeadRound round, Func<StreamId, SlotRange> file) =>
        round.Streams.SelectMany(
            stream => new SlotRange(FloorOf(stream.Header), stream.Due).Without(file(stream.Header.Id)),
            (stream, slots) => (stream.Header.Id, slots));

    /// <summary>Returns the heads that name more batches than a file has, or a later purge.</summary>
    public IEnumerable<ListedHead> DissentersIn(HeadRound round, Func<StreamId, SlotRange> file) => round.Heads.Where(one =>
        one.Head.PurgedUpTo > PurgedUpTo
        || Array.Exists(one.Entries, entry => entry.End > file(entry.Id).End && entry.End > FloorOf(entry.Header)));

    private void Raise(ulong purgedUpTo, long shownAtMs, IEnumerable<KeyValuePair<StreamId, Sequence>> floors)
    {
        PurgedUpTo = Math.Max(PurgedUpTo, purgedUpTo);
        ShownAtMs = Math.Max(ShownAtMs, shownAtMs);
        foreach ((StreamId stream, Sequence floor) in floors.Where(one => one.Value > _floors.GetValueOrDefault(one.Key)))
        {
            _floors[stream] = floor;
        }
    }
}
