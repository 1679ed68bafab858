using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>R9: finds the positions from which a topic holds its last N messages. Its host lists and reads for it.</summary>
/// <remarks>
/// The witnesses say which ranges they stored last. The messages in them are read, verified and counted, and more
/// ranges are taken until there are enough or the whole topic was read. A listing does not say how its streams
/// interleave, so if there are too many messages, a bisection finds the fewest ranges that have enough. Only the order
/// between streams rests on the witnesses' word.
/// </remarks>
internal sealed class TailSearch(Cursor end, int count)
{
    private const int GrowthWithoutNews = 8;

    private readonly PriorityQueue<MessagePosition, (double Recency, ulong Sequence, int Index)> _newest = new(); // bound: count
    private readonly Dictionary<StreamId, Queue<(Sequence Batch, int Messages)>> _counted = []; // bound: count + 1 for each stream
    private readonly double _batches = end.Positions.Values.Sum(position => (double)position.Next.Value);
    private Dictionary<StreamId, StreamFigures> _streams = []; // bound: the end's streams
    private Cursor _from = end.Copy(); // where the last _ranges begin
    private int _ranges = 1;
    private (int Ranges, Cursor From) _tooFew = (0, end.Copy()); // the most ranges that are known to lack messages
    private bool _isBisecting;
    private bool _hasBisected;
    private int _reads;
    private bool _isReadingAll;

    /// <summary>The result, or null while the search goes on.</summary>
    public Cursor? Start { get; private set; } = count == 0 || end.Positions.Count == 0 ? end.Copy() : null;

    /// <summary>What to ask the witnesses next.</summary>
    public QueryFrame Query => new() { Topic = end.Topic, LastRanges = _isBisecting ? Middle : _ranges };

    private int Middle => _tooFew.Ranges + ((_ranges - _tooFew.Ranges) / 2);

    /// <summary>
    /// Takes the merged answer. Returns the positions from which the host must read to the end and then call
    /// <see cref="OnRead"/>, or null if it must ask again.
    /// </summary>
    public Cursor? OnListed(IEnumerable<StreamFigures> merged)
    {
        if (_isBisecting)
        {
            return Bisect(UpToEnd(merged));
        }

        // No listing proves that there is nothing more, because the witnesses store ranges in different orders.
        bool isAll = _ranges == FrameLimits.LastRangesMax || _ranges > _batches;
        Dictionary<StreamId, StreamFigures> before = _streams;
        _streams = UpToEnd(merged);
        _from = CursorAt(id => isAll ? Sequence.Zero : _streams[id].Start);
        if (BeginsAtZero()
            || _streams.Any(stream => stream.Value.Start < (before.TryGetValue(stream.Key, out StreamFigures old) ? old.Start : stream.Value.End)))
        {
            return BeginRead();
        }

        Grow(GrowthWithoutNews);
        return null;
    }

    public void OnBatch(DeliveredBatch batch)
    {
        StreamId id = batch.Header.Id;
        StreamFigures stream = _streams[id];
        double back = (stream.End.Value - 1 - batch.Sequence.Value) / Math.Max(1.0, (double)stream.End.Value - 1 - stream.Start.Value);
        double age = stream.LastAge + (back * Math.Max(0, stream.FirstAge - stream.LastAge));

        // That age is an estimate, so it must not displace a message of the ranges that are all needed.
        double recency = batch.Sequence >= _tooFew.From.PositionOf(id).Next ? double.MaxValue : -age;
        int messages = 0;
        for (int index = batch.NextSelected(0); index < batch.Count; index = batch.NextSelected(index + 1), messages++)
        {
            _newest.Enqueue(new MessagePosition(id, batch.Sequence, index), (recency, batch.Sequence.Value, index));
            if (_newest.Count > count)
            {
                _newest.Dequeue();
            }
        }

        if (messages > 0)
        {
            Queue<(Sequence, int)> batches = _counted.TryGetValue(id, out Queue<(Sequence, int)>? known) ? known : _counted[id] = [];
            batches.Enqueue((batch.Sequence, messages));
            if (batches.Count > count + 1)
            {
                batches.Dequeue();
            }
        }
    }

    /// <summary>All batches up to the end were passed to <see cref="OnBatch"/>.</summary>
    public void OnRead()
    {
#if PLANTED
        _isReadingAll |= Crypto.Planted.Is("tail-stops-early") && _reads > 0;
#endif
        if (_newest.Count < count && !_isReadingAll)
        {
            _reads++;
            _tooFew = (_ranges, _from);
            Grow(_newest.Count == 0 ? GrowthWithoutNews : Math.Max((double)count / _newest.Count, _reads > 2 ? 2 : 1));
            return;
        }

        if (!_hasBisected && _counted.Count > 1 && _ranges - _tooFew.Ranges > 1 && CountFrom(_from) > count)
        {
            _isBisecting = _hasBisected = true;
            return;
        }

        Start = end.Copy();
        foreach ((MessagePosition message, _) in _newest.UnorderedItems.OrderByDescending(item => (item.Element.Sequence, item.Element.Index)))
        {
            Start.Set(message.Stream, new CursorPosition(message.Sequence, MessagesTaken: message.Index));
        }
    }

    /// <summary>Halves the doubtful ranges. It counts what was read before, so only the result is read again.</summary>
    private Cursor? Bisect(Dictionary<StreamId, StreamFigures> streams)
    {
        Cursor from = CursorAt(id => new Sequence(Math.Max(streams[id].Start.Value, _from.PositionOf(id).Next.Value)));
        long messages = CountFrom(from);
        if (messages < count)
        {
            _tooFew = (Middle, from);
        }
        else
        {
            (_ranges, _from, _streams) = (Middle, from, streams);
        }

        _isBisecting = messages != count && _ranges - _tooFew.Ranges > 1;
        return _isBisecting ? null : BeginRead();
    }

    private Cursor BeginRead()
    {
        _isReadingAll = BeginsAtZero();
        _newest.Clear();
        _counted.Clear();
        return _from;
    }

    private bool BeginsAtZero() => _from.Positions.Values.All(position => position.Next.IsFirst);

    private long CountFrom(Cursor from) => _counted.Sum(stream =>
        stream.Value.Where(one => one.Batch >= from.PositionOf(stream.Key).Next).Sum(one => (long)one.Messages));

    private Dictionary<StreamId, StreamFigures> UpToEnd(IEnumerable<StreamFigures> merged)
    {
        Dictionary<StreamId, StreamFigures> listed = merged.DistinctBy(stream => stream.Stream).ToDictionary(stream => stream.Stream);
        Dictionary<StreamId, StreamFigures> streams = [];
        foreach ((StreamId id, CursorPosition last) in end.Positions)
        {
            // A stream that too few witnesses list is read whole, and counts as the newest.
            StreamFigures stream = listed.GetValueOrDefault(id);
            streams[id] = stream with { Start = stream.Start < last.Next ? stream.Start : last.Next, End = last.Next };
        }

        return streams;
    }

    private Cursor CursorAt(Func<StreamId, Sequence> startOf)
    {
        Cursor cursor = new(end.Topic);
        foreach (StreamId id in end.Positions.Keys)
        {
            cursor.Set(id, new CursorPosition(startOf(id)));
        }

        return cursor;
    }

    private void Grow(double factor) => _ranges = (int)Math.Min(Math.Ceiling(_ranges * factor), FrameLimits.LastRangesMax);
}
