using System.Diagnostics.CodeAnalysis;

namespace Bft.Messaging;

/// <summary>A value for each of some jobs, which can also be found by a range of jobs. Its owner bounds it.</summary>
/// <typeparam name="T">The type of the values.</typeparam>
internal sealed class JobMap<T>
{
    private readonly Dictionary<JobId, T> _values = []; // bound: by the owner
    private readonly SortedSet<JobId> _order = new(JobId.Order); // bound: the same

    public int Count => _values.Count;

    /// <summary>The entries, in the order of their streams and offsets.</summary>
    public IEnumerable<(JobId Id, T Value)> Entries => _order.Select(id => (id, _values[id]));

    /// <summary>The values, in no order.</summary>
    public IEnumerable<T> Values => _values.Values;

    public bool TryGet(JobId id, [MaybeNullWhen(false)] out T value) => _values.TryGetValue(id, out value);

    public void Set(JobId id, T value)
    {
        int before = _values.Count;
        _values[id] = value;
        if (_values.Count > before)
        {
            _order.Add(id);
        }
    }

    public void Remove(JobId id)
    {
        if (_values.Remove(id))
        {
            _order.Remove(id);
        }
    }

    /// <summary>Returns the jobs of a range that have a value. The caller may change the map while it goes through them.</summary>
    public JobId[] In(JobRange range)
    {
        JobId first = new(range.Stream, range.From), end = new(range.Stream, range.To);
        return _values.Count == 0 ? []
            : first.Range(endsBatch: false) == range ? (_values.ContainsKey(first) ? [first] : [])
            : [.. _order.GetViewBetween(first, end).Where(id => id != end)];
    }
}
