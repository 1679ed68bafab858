namespace Bft.Gateway;

/// <summary>Finds the newest state among records that arrive in any order, and perhaps twice.</summary>
/// <remarks>
/// Each run writes a whole snapshot before it serves a client. So the highest run that has done so has the state, and
/// what an older run writes after that does not count.
/// </remarks>
internal sealed class StateHistory
{
    // bound: the records since the newest snapshot, and those of runs that stopped during their first
    private readonly Dictionary<(RunId Run, long Number), SortedList<int, StateRecord>> _records = [];
    private (RunId Run, long Number)? _snapshot;

    /// <summary>The highest run that is known to have had a state.</summary>
    public RunId? Writer { get; private set; }

    /// <summary>Whether the records include a whole snapshot of <see cref="Writer"/>.</summary>
    public bool IsComplete => _snapshot is { } snapshot && snapshot.Run == Writer;

    /// <summary>Tells whether nothing that was written before a record can matter.</summary>
    public bool BeginsAfter(StateRecord record) => IsComplete && _snapshot is var (run, number)
        && (record.Run < run || (record.Run == run && (record.Number, record.Part).CompareTo((number, 0)) <= 0));

    public void Add(StateRecord record)
    {
        if (!record.HasValues || IsOutdated((record.Run, record.Number)))
        {
            return;
        }

        if (!_records.TryGetValue((record.Run, record.Number), out SortedList<int, StateRecord>? parts))
        {
            parts = _records[(record.Run, record.Number)] = [];
        }

        parts[record.Part] = record;
        bool isSnapshot = record.Kind == RecordKind.Snapshot && parts.Count == record.Parts;
        if ((isSnapshot || record.Kind == RecordKind.Change) && !(record.Run < Writer))
        {
            Writer = record.Run;
        }

        if (isSnapshot)
        {
            _snapshot = (record.Run, record.Number);
            _records.Keys.Where(IsOutdated).ToList().ForEach(key => _records.Remove(key));
        }
    }

    /// <summary>Returns the values of the newest snapshot, with the whole records that follow it without a gap.</summary>
    /// <exception cref="FormatException">A record is damaged.</exception>
    public Dictionary<string, byte[]> Restore()
    {
        Dictionary<string, byte[]> values = new(StringComparer.Ordinal);
        for ((RunId Run, long Number) next = _snapshot ?? default;
            _records.TryGetValue(next, out SortedList<int, StateRecord>? parts) && parts.Count == parts.Values[0].Parts;
            next.Number++)
        {
            StateRecord.Apply([.. parts.Values.Select(part => part.Content)], values);
        }

        return values;
    }

    private bool IsOutdated((RunId Run, long Number) record) =>
        _snapshot is var (run, number) && (record.Run < run || (record.Run == run && record.Number < number));
}
