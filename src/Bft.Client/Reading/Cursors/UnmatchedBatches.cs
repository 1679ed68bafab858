using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>
/// Moves a filtered cursor over batches without a matching message, which the application never sees and so cannot
/// commit. It does so only once everything before them in their stream is committed. Thread-safe.
/// </summary>
internal sealed class UnmatchedBatches
{
    private readonly Lock _gate = new();
    private readonly Dictionary<StreamId, Sequence> _uncommitted = []; // the last batch with a match; bound: streams of the topic
    private readonly Dictionary<StreamId, CursorPosition> _passed = []; // bound: streams of the topic
    private int _sinceTaken;

    /// <summary>The number of batches that were passed since <see cref="Take"/>.</summary>
    public int Count => _sinceTaken;

    public void OnDelivered(StreamId stream, Sequence sequence)
    {
        lock (_gate)
        {
            _uncommitted[stream] = sequence;
            _passed.Remove(stream);
        }
    }

    public void OnPassed(StreamId stream, CursorPosition after)
    {
        lock (_gate)
        {
            _passed[stream] = after;
            _sinceTaken++;
        }
    }

    public void OnCommitted(StreamId stream, CursorPosition position)
    {
        lock (_gate)
        {
            if (_uncommitted.TryGetValue(stream, out Sequence last) && position.Next > last)
            {
                _uncommitted.Remove(stream);
            }
        }
    }

    /// <summary>Returns the positions that can be committed now.</summary>
    public IReadOnlyList<KeyValuePair<StreamId, CursorPosition>> Take()
    {
        lock (_gate)
        {
            List<KeyValuePair<StreamId, CursorPosition>> due = [.. _passed.Where(passed => !_uncommitted.ContainsKey(passed.Key))];
            due.ForEach(passed => _passed.Remove(passed.Key));
            _sinceTaken = 0;
            return due;
        }
    }
}
