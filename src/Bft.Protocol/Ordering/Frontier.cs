using System.Collections.Immutable;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>O8: how far each stream is ordered after one cut. It never changes.</summary>
internal sealed class Frontier
{
    private readonly ImmutableSortedDictionary<StreamId, SlotRun> _streams; // bound: the topic's streams
    private readonly Digest _digest;

    /// <summary>Makes the frontier before an order's first cut.</summary>
    public Frontier(Digest order)
    {
        _streams = ImmutableSortedDictionary<StreamId, SlotRun>.Empty;
        _digest = order;
    }

    private Frontier(ImmutableSortedDictionary<StreamId, SlotRun> streams, Cut cut)
    {
        _streams = streams;
        _digest = cut.Digest;
        Cut = cut;
    }

    public Cut? Cut { get; }

    public long Height => Cut?.Height ?? 0;

    public ulong PurgedUpTo => Cut?.PurgedUpTo ?? 0;

    /// <summary>Each stream's ordered slots, by rising id.</summary>
    public IEnumerable<SlotRun> Streams => _streams.Values;

    /// <summary>Returns null unless the streams are those that the cut names.</summary>
    public static Frontier? FromSnapshot(Cut cut, IReadOnlyList<SlotRun> streams)
    {
        bool isTrue = DigestOf(streams, streams.Count) == cut.Frontier.Digest;
#if PLANTED
        isTrue |= Planted.Is("order-snapshot-unchecked");
#endif
        return isTrue ? new Frontier(streams.ToImmutableSortedDictionary(run => run.Stream.Id, run => run), cut) : null;
    }

    public Sequence EndOf(StreamId stream) => _streams.GetValueOrDefault(stream).End;

    /// <summary>Makes the next cut, whose runs must continue their streams.</summary>
    public Frontier Extend(IReadOnlyList<SlotRun> runs, ulong purgedUpTo, Replacement? replacement)
    {
        ImmutableSortedDictionary<StreamId, SlotRun>.Builder streams = _streams.ToBuilder();
        if (purgedUpTo > PurgedUpTo)
        {
            streams.RemoveRange(Streams.Where(run => SlotRun.IsPurged(run.Stream, purgedUpTo)).Select(run => run.Stream.Id));
        }

        foreach (SlotRun run in runs)
        {
            streams[run.Stream.Id] = run with { First = Sequence.Zero };
        }

        ulong newest = streams.Values.Select(run => run.Stream.Incarnation.Counter).DefaultIfEmpty().Max();
        ulong eraStart = newest - (newest % Incarnation.EraLength);
        long eraSlots = streams.Values.Where(run => run.Stream.Incarnation.Counter >= eraStart).Sum(run => run.Count);
        FrontierSummary summary = new(
            streams.Count, streams.Values.Sum(run => run.Count), eraStart, eraSlots, DigestOf(streams.Values, streams.Count));
        return new Frontier(streams.ToImmutable(), new Cut(Height + 1, _digest, Cut?.End ?? 0, purgedUpTo, summary, runs, replacement));
    }

    private static Digest DigestOf(IEnumerable<SlotRun> streams, int count)
    {
        StatementWriter writer = new(new byte[count * SlotRun.Length]);
        foreach (SlotRun run in streams)
        {
            run.Write(ref writer);
        }

        return Sha256.Hash(writer.Written);
    }
}
