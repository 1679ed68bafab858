using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>
/// X2: the counter of each purged topic, which stays for ever, and the ids of the streams that were dropped lately.
/// </summary>
internal sealed class PurgedTopics
{
    private const int DroppedMax = 65_536;

    /// <summary>Ten minutes. After that, a stream that comes back is recognised by its first statement.</summary>
    private const int DroppedTicks = 30_000;

    private readonly OrderedDictionary<Topic, ulong> _counters = []; // bound: the records that D7 allows
    private readonly HashSet<StreamId> _dropped = []; // bound: DroppedMax
    private readonly Queue<(StreamId Stream, long Tick)> _order = new(); // the same
    private long _tick;

    public int Count => _counters.Count;

    /// <summary>A topic keeps its place when it is purged again.</summary>
    public PurgeMark this[int place] => new(_counters.GetAt(place).Key, _counters.GetAt(place).Value);

    public IEnumerable<PurgeMark> From(int first) =>
        Enumerable.Range(first, Math.Max(0, Count - first)).Select(place => this[place]);

    public ulong CounterOf(Topic topic) => _counters.TryGetValue(topic, out ulong counter) ? counter : 0;

    public bool Covers(Topic topic, Incarnation incarnation) =>
        _counters.TryGetValue(topic, out ulong counter) && incarnation.Counter <= counter;

    public bool Covers(StreamHeader header) => Covers(header.Topic, header.Incarnation);

    public void Raise(PurgeMark mark) => _counters[mark.Topic] = Math.Max(mark.Counter, CounterOf(mark.Topic));

    public bool WasDropped(StreamId stream) => _dropped.Count > 0 && _dropped.Contains(stream);

    public void OnDropped(StreamId stream)
    {
        if (_dropped.Add(stream))
        {
            _order.Enqueue((stream, _tick));
            Trim();
        }
    }

    public void OnTick()
    {
        _tick++;
        Trim();
    }

    private void Trim()
    {
        while (_order.TryPeek(out (StreamId Stream, long Tick) oldest)
            && (_order.Count > DroppedMax || _tick - oldest.Tick > DroppedTicks))
        {
            _dropped.Remove(_order.Dequeue().Stream);
        }
    }
}
