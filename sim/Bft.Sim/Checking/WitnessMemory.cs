using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>What one witness has decided: in this run, and on its disk for sure.</summary>
internal sealed class WitnessMemory
{
    private readonly SortedDictionary<StreamId, StreamMemory> _streams = [];
    private readonly HashSet<Fact> _known = [];
    private readonly Dictionary<Fact, ulong> _sure = []; // with the commit
    private readonly List<Fact> _open = [];
    private readonly Queue<(ulong Mark, Fact[] Facts)> _sealed = new();
    private ulong _waitsSince = ulong.MaxValue;

    public SortedDictionary<StreamId, StreamHeader> Headers { get; } = [];

    public List<(BatchRef Batch, StreamId Target, Ancestor Link)> Linked { get; } = [];

    public ulong Run { get; private set; }

    /// <summary>What its clock said last. Unit: milliseconds since 1970.</summary>
    public ulong Clock { get; private set; }

    public ulong HighestClock { get; private set; }

    /// <summary>W9: how far its clock has come in this run from its lowest reading. Unit: milliseconds.</summary>
    public long LongestWait { get; private set; }

    /// <summary>The last commit that the run found on its disk.</summary>
    public ulong Replayed { get; private set; }

    /// <summary>Peers that answered this run's question.</summary>
    public SortedSet<int> Answered { get; } = [];

    /// <summary>Who showed it, in this run, that its disk forgot.</summary>
    public int? ShownBy { get; set; }

    /// <summary>It noticed that it had lost its memory, of incarnations with counters up to this one.</summary>
    public ulong ForgottenUntil { get; set; }

    public bool MayHaveForgotten(StreamId stream) => !Headers.TryGetValue(stream, out StreamHeader? header) || header.Incarnation.Counter <= ForgottenUntil;

    public StreamMemory StreamOf(StreamId stream)
    {
        if (!_streams.TryGetValue(stream, out StreamMemory? memory))
        {
            _streams.Add(stream, memory = new StreamMemory());
        }

        return memory;
    }

    public bool Has(in Fact fact) => _known.Contains(fact);

    /// <summary>W11: tells whether a stream was retired, and has not been listed again since.</summary>
    public bool IsRetired(StreamId stream) => CountOf(FactKind.Retired, stream) > CountOf(FactKind.ListedAgain, stream);

    public void NoteAgain(FactKind kind, StreamId stream) => Note(new Fact(kind, stream, CountOf(kind, stream)));

    public void Restore(ulong mark, bool isDiskLost)
    {
        // A commit that was under way at the crash may be whole on the disk: then the run goes on with it.
        Durable(mark);
        _sealed.Clear();
        foreach (Fact lost in _sure.Where(fact => isDiskLost || fact.Value > mark).Select(fact => fact.Key).ToArray())
        {
            _sure.Remove(lost);
        }

        _known.Clear();
        _known.UnionWith(_sure.Keys);
        Replayed = mark;
    }

    public void OnClock(ulong now)
    {
        _waitsSince = Math.Min(_waitsSince, now);
        (Clock, HighestClock) = (now, Math.Max(HighestClock, now));
        LongestWait = Math.Max(LongestWait, (long)(now - _waitsSince));
    }

    public void Begin(ulong run)
    {
        (Run, ShownBy, LongestWait, _waitsSince) = (run, null, 0, ulong.MaxValue);
        Answered.Clear();
    }

    public void Note(in Fact fact)
    {
        _known.Add(fact);
        _open.Add(fact);
    }

    public void Seal(ulong mark)
    {
        _sealed.Enqueue((mark, [.. _open]));
        _open.Clear();
    }

    public void Durable(ulong mark)
    {
        while (_sealed.TryPeek(out (ulong Mark, Fact[] Facts) next) && next.Mark <= mark)
        {
            foreach (Fact fact in _sealed.Dequeue().Facts)
            {
                _sure.TryAdd(fact, next.Mark);
            }
        }
    }

    public void Crash()
    {
        _open.Clear();
        Linked.Clear();
        foreach (StreamMemory stream in _streams.Values)
        {
            stream.LastAck = null;
        }
    }

    private int CountOf(FactKind kind, StreamId stream)
    {
        int count = 0;
        while (Has(new Fact(kind, stream, count)))
        {
            count++;
        }

        return count;
    }
}

/// <summary>What a witness must not forget once it is on its disk.</summary>
internal enum FactKind
{
    MemoryLost,
    PublisherProven,
    Retired,
    ListedAgain,
    Acked,
}

/// <param name="Kind">What.</param>
/// <param name="Stream">Where; default for what is so in all.</param>
/// <param name="Time">Counts from 0, for what can happen to a stream more than once.</param>
internal readonly record struct Fact(FactKind Kind, StreamId Stream, int Time = 0);

/// <summary>How far one witness is in a stream.</summary>
internal sealed class StreamMemory
{
    /// <summary>The highest stored tip shown; a correct witness keeps it for ever.</summary>
    public BatchRef? Tip { get; set; }

    /// <summary>Certificates recorded reach below it.</summary>
    public ulong End { get; set; }

    /// <summary>In this run: which slot, and when.</summary>
    public (ulong Sequence, long At)? LastAck { get; set; }
}
