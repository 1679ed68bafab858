using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The part of a topic that a queue had no room for, and reads later. Callers must hold the state's lock.</summary>
internal sealed class UnreadRange : ISaved
{
    public static readonly ValueKind<Saved> Kind = new("backlog", MqttStateJson.Default.SavedUnreadRange);

    private readonly DeliveryQueue _queue;
    private readonly TopicFeed _feed;
    private readonly Dictionary<string, Cursor> _starts = new(StringComparer.Ordinal); // bound: QueueMemory.Positions
    private readonly Dictionary<string, (Filter Old, Cursor Until)> _replaced = new(StringComparer.Ordinal); // bound: the same

    public UnreadRange(DeliveryQueue queue, TopicFeed feed, Cursor position)
    {
        (_queue, _feed) = (queue, feed);
        Reader = new FeedReader(feed, position, queue.Wake, _ => HasGap = true);
        queue.Memory.Positions++;
        feed.KeptPositions.Add(position);
        OnChanged();
    }

    public TopicFeed Feed => _feed;

    public Topic Topic => _feed.Topic;

    public FeedReader Reader { get; }

    /// <summary>Where the topic's feed is now.</summary>
    public Cursor Head => _feed.Head.Copy();

    public bool IsRemoved { get; private set; }

    public bool HasGap { get; private set; }

    /// <summary>The messages that it has read in its present turn.</summary>
    public int Steps { get; set; }

    private StateStore State => _queue.State;

    private string Key => $"{_queue.Key}\0{Topic}";

    /// <summary>Keeps a new filter from matching what was published before it.</summary>
    public void Begin(string filter, Cursor? start = null)
    {
        _queue.Memory.Positions += _starts.ContainsKey(filter) ? 0 : 1;
        _starts[filter] = start ?? Head;
        OnChanged();
    }

    /// <summary>Keeps a filter's earlier options for what was published before the client changed them.</summary>
    public void Replace(Filter old, Cursor? until = null)
    {
        bool isKnown = _replaced.TryGetValue(old.Text, out (Filter Old, Cursor Until) earlier);
        if (!isKnown || Reader.Position.Covers(earlier.Until))
        {
            _queue.Memory.Positions += isKnown ? 0 : 1;
            _replaced[old.Text] = (old, until ?? Head);
            OnChanged();
        }
    }

    public void End(string filter)
    {
        _queue.Memory.Positions -= (_starts.Remove(filter) ? 1 : 0) + (_replaced.Remove(filter) ? 1 : 0);
        OnChanged();
    }

    /// <summary>Returns a filter as it was when a message came, or null if it did not exist then.</summary>
    public Filter? FilterAt(Filter filter, Entry entry) =>
        _starts.GetValueOrDefault(filter.Text)?.Covers(entry.Position.Stream, entry.After) == true ? null
        : _replaced.GetValueOrDefault(filter.Text) is ({ } old, var until) && until.Covers(entry.Position.Stream, entry.After) ? old
        : filter;

    public void OnPurged(Cursor kept)
    {
        Reader.OnPurged(kept);
        _starts.Values.Concat(_replaced.Values.Select(one => one.Until)).ToList().ForEach(cursor => cursor.KeepOnly(kept));
        OnChanged();
    }

    public void OnChanged()
    {
        if (_queue.IsSaved)
        {
            State.SaveLater(this);
        }
    }

    public void Remove()
    {
        Reader.Stop();
        _feed.KeptPositions.Remove(Reader.Position);
        IsRemoved = true;
        _queue.Memory.Positions -= 1 + _starts.Count + _replaced.Count;
        if (_queue.IsSaved)
        {
            State.CancelSave(this);
            State.Delete(Kind, Key);
        }
    }

    public void Save() => State.Put(Kind, Key, new Saved(
        _queue.Key, Reader.Position.Encode(), _starts.ToDictionary(start => start.Key, start => start.Value.Encode(), StringComparer.Ordinal))
    {
        Replaced = [.. _replaced.Values.Select(one => new SavedFilter(one.Old, one.Until.Encode()))],
    });

    internal sealed record Saved(string Queue, byte[] Cursor, Dictionary<string, byte[]> Starts)
    {
        public SavedFilter[]? Replaced { get; init; }
    }

    internal sealed record SavedFilter(Filter Old, byte[] Until);
}
