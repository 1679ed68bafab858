using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The retained messages that a new filter has still to get. Callers must hold the state's lock.</summary>
/// <remarks>Each one comes after the older messages of its name that wait in an unread range, and before the newer ones.</remarks>
/// <param name="queue">The session's queue.</param>
/// <param name="store">Has the messages.</param>
/// <param name="filter">The new filter.</param>
/// <param name="older">The queue's ranges, each with the end that its topic had when the filter was added.</param>
internal sealed class RetainedRun(DeliveryQueue queue, RetainedStore store, Filter filter, (UnreadRange UnreadRange, Cursor End)[] older)
    : ISaved
{
    public static readonly ValueKind<Saved> Kind = new("retained-due", MqttStateJson.Default.SavedRetainedRun);

    /// <summary>A message that is retained later comes as an ordinary message.</summary>
    private readonly long _before = queue.NextNumber();
    private readonly HashSet<string> _takenEarly = new(StringComparer.Ordinal); // bound: the retained messages
    private Queue<string>? _names;
    private string? _last;
    private bool _isSaved;

    public Filter Filter => filter;

    public bool IsDue => Array.TrueForAll(older, one => one.UnreadRange.IsRemoved || one.UnreadRange.Reader.Position.Covers(one.End));

    private string Key => $"{queue.Key}\0{filter.Text}";

    public static RetainedRun Restore(DeliveryQueue queue, RetainedStore store, Filter filter, Saved saved)
    {
        RetainedRun run = new(queue, store, filter, [.. saved.Ends.Select(Cursors.Parse).Join(
            queue.Ranges, end => end.Topic, range => range.Topic, (end, range) => (range, end))]);
        run._takenEarly.UnionWith(saved.TakenEarly);
        run._last = saved.Last;
        return run;
    }

    /// <summary>Goes to the next name, which may have no message. Returns false at the end.</summary>
    public bool TryTake(out Outgoing? outgoing)
    {
        outgoing = null;
        _names ??= new(store.NamesOf(filter.Pattern).Where(IsAhead).Order(StringComparer.Ordinal));
        if (!_names.TryDequeue(out string? name))
        {
            return false;
        }

        outgoing = _takenEarly.Remove(name) ? null : Find(name);
        _last = name;
        OnChanged();
        return true;
    }

    /// <summary>Returns the retained message that must come before a message of an unread range, which matches the filter.</summary>
    public Outgoing? TakeBefore(Entry entry)
    {
        bool isOlder = Array.Exists(older, one => one.End.Topic == entry.Topic && one.End.Covers(entry.Position.Stream, entry.After));
        if (isOlder || !IsAhead(entry.Name!) || Find(entry.Name!) is not { } retained || !_takenEarly.Add(entry.Name!))
        {
            return null;
        }

        OnChanged();
        return entry.IsRetained ? null : retained;
    }

    /// <summary>Notes that a name's message is newer than the filter, which its number does not show after a restart.</summary>
    public void OnReplaced(Entry entry)
    {
        if (queue.IsSaved && IsAhead(entry.Name!) && store.Find(entry.Name!) == entry && _takenEarly.Add(entry.Name!))
        {
            OnChanged();
        }
    }

    public void OnPurged(Cursor kept)
    {
        if (older.Sum(one => one.End.KeepOnly(kept)) > 0)
        {
            OnChanged();
        }
    }

    public void OnChanged()
    {
        if (queue.IsSaved)
        {
            queue.State.SaveLater(this);
        }
    }

    public void Remove()
    {
        queue.State.CancelSave(this);
        if (_isSaved)
        {
            queue.State.Delete(Kind, Key);
        }
    }

    public void Save()
    {
        _isSaved = true;
        queue.State.Put(Kind, Key, new Saved(queue.Key, filter.Text, [.. older.Select(one => one.End.Encode())], _last, [.. _takenEarly]));
    }

    private bool IsAhead(string name) => string.CompareOrdinal(name, _last) > 0;

    private Outgoing? Find(string name)
    {
        if (store.Find(name) is not { } entry || entry.Number >= _before || !User.Covers(queue.Read, entry.Topic.Name)
            || entry.IsWithheldFrom(queue.Read))
        {
            return null;
        }

        Outgoing outgoing = new(queue, entry) { IsRetained = true };
        outgoing.Apply(filter);
        return outgoing;
    }

    internal sealed record Saved(string Queue, string Filter, byte[][] Ends, string? Last, string[] TakenEarly);
}
