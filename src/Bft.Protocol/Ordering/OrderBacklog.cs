using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Ordering;

/// <summary>O2: the slots that an orderer's subscription has delivered or given up, and that are not ordered yet.</summary>
internal sealed class OrderBacklog
{
    /// <summary>Beyond this, a stream's new slots join its last entry.</summary>
    private const int EntriesMax = 65_536;

    private readonly Queue<Entry> _entries = new(); // oldest first; bound: EntriesMax and one for each stream
    private readonly Dictionary<StreamId, Entry> _last = []; // bound: the topic's streams
    private readonly Dictionary<StreamId, Slot> _links = []; // what must be ordered before a stream begins; bound: the same
    private long? _forgottenSinceMs;

    /// <summary>X3: the counter up to which the witnesses have purged the topic.</summary>
    public ulong PurgedUpTo { get; private set; }

    /// <summary>The time at which the oldest slot began to wait.</summary>
    public long? SinceMs => _forgottenSinceMs ?? (_entries.TryPeek(out Entry? oldest) ? oldest.SinceMs : null);

    public long CountAbove(Frontier frontier) =>
        _last.Values.Where(entry => IsWaiting(entry, frontier)).Sum(entry => (long)(entry.End.Value - frontier.EndOf(entry.Stream.Id).Value));

    /// <summary>Takes all slots of a stream below an end. The ancestor is that of the last one, if it is known.</summary>
    public void Add(StreamHeader stream, Sequence end, Ancestor ancestor, Frontier frontier, long nowMs)
    {
        Entry entry = new(stream, nowMs) { End = end };
        Entry? last = _last.GetValueOrDefault(stream.Id);
        if (!IsWaiting(entry, frontier) || last?.End >= end)
        {
            return;
        }

        if (last is not null && _entries.Count >= EntriesMax)
        {
            last.End = end;
            return;
        }

        // R2: the target has come first, unless it is ordered already, purged or lost.
        if (ancestor.Kind == AncestorKind.Link
            && _last.GetValueOrDefault(new StreamHeader(stream.Cluster, stream.Publisher, stream.Topic, ancestor.Incarnation).Id) is { } target)
        {
            _links[stream.Id] = new Slot(target.Stream.Id, target.End > ancestor.Sequence ? ancestor.Sequence : target.End.Preceding);
        }

        _last[stream.Id] = entry;
        _entries.Enqueue(entry);
    }

    public void OnPurged(ulong counter, Frontier frontier)
    {
        PurgedUpTo = Math.Max(PurgedUpTo, counter);
        OnOrdered(frontier);
    }

    public void OnOrdered(Frontier frontier)
    {
        _forgottenSinceMs = null;
        while (_entries.TryPeek(out Entry? oldest) && !IsWaiting(oldest, frontier))
        {
            _entries.Dequeue();
            if (_last[oldest.Stream.Id] == oldest)
            {
                _last.Remove(oldest.Stream.Id);
                _links.Remove(oldest.Stream.Id);
            }
        }
    }

    /// <summary>Drops all slots, because they are read again. They still count as waiting.</summary>
    public void Forget()
    {
        _forgottenSinceMs = SinceMs;
        _entries.Clear();
        _last.Clear();
        _links.Clear();
    }

    /// <summary>Returns as many slots as fit into a cut, in the order in which they came.</summary>
    public List<SlotRun> NextRuns(Frontier frontier)
    {
        List<SlotRun> runs = [];
        Dictionary<StreamId, Sequence> ends = [];
        long room = Cut.SlotsMax;
        foreach (Entry entry in _entries.Where(entry => IsWaiting(entry, frontier)).TakeWhile(_ => runs.Count < Cut.RunsMax && room > 0))
        {
            Sequence first = ends.GetValueOrDefault(entry.Stream.Id, frontier.EndOf(entry.Stream.Id));
            SlotRun run = new(entry.Stream, first, new Sequence(Math.Min(entry.End.Value, first.Value + (ulong)room)));
            room -= run.Count;
            ends[entry.Stream.Id] = run.End;
            if (runs is [.., var last] && last.Stream.Id == entry.Stream.Id)
            {
                runs[^1] = last with { End = run.End };
            }
            else
            {
                runs.Add(run);
            }
        }

        return runs;
    }

    /// <summary>Tells whether a cut's runs continue their streams with slots that exist, and keep the links.</summary>
    /// <param name="cut">The cut after the frontier.</param>
    /// <param name="frontier">What is ordered.</param>
    /// <param name="lostUpTo">Any slot counts as given up in a stream up to this counter.</param>
    public bool Allows(Cut cut, Frontier frontier, ulong lostUpTo)
    {
        Dictionary<StreamId, Sequence> ends = [];
        foreach (SlotRun run in cut.Runs)
        {
            StreamId id = run.Stream.Id;
            bool exists = _last.GetValueOrDefault(id)?.End >= run.End || SlotRun.IsPurged(run.Stream, lostUpTo);
            bool keepsLink = !_links.TryGetValue(id, out Slot target) || EndOf(target.Stream) > target.Sequence
                || !_last.TryGetValue(target.Stream, out Entry? linked) || !IsWaiting(linked, frontier);
#if PLANTED
            exists |= Crypto.Planted.Is("order-votes-for-unseen");
            keepsLink |= Crypto.Planted.Is("order-ignores-links");
#endif
            if (run.First != EndOf(id) || SlotRun.IsPurged(run.Stream, cut.PurgedUpTo) || !exists || !keepsLink)
            {
                return false;
            }

            ends[id] = run.End;
        }

        return cut.PurgedUpTo >= frontier.PurgedUpTo && cut.PurgedUpTo <= Math.Max(PurgedUpTo, frontier.PurgedUpTo);

        Sequence EndOf(StreamId stream) => ends.GetValueOrDefault(stream, frontier.EndOf(stream));
    }

    private bool IsWaiting(Entry entry, Frontier frontier) =>
        entry.End > frontier.EndOf(entry.Stream.Id) && !SlotRun.IsPurged(entry.Stream, Math.Max(PurgedUpTo, frontier.PurgedUpTo));

    private sealed class Entry(StreamHeader stream, long sinceMs)
    {
        public StreamHeader Stream => stream;

        public long SinceMs => sinceMs;

        public Sequence End { get; set; }
    }
}
