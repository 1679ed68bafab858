using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Tells a topic's history from what is new, and when a reader has passed all of the history. Thread-safe.</summary>
internal sealed class HeadWatch
{
    private readonly Cursor _head;
    private readonly HashSet<StreamId> _behind; // bound: the topic's streams
    private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public HeadWatch(Cursor head)
    {
        (_head, _behind) = (head, [.. head.Positions.Keys]);
        OnPassed(default, Sequence.Zero);
    }

    public Cursor Head => _head;

    public Task Reached => _reached.Task;

    public bool IsHistory(StreamId stream, Sequence sequence) => sequence < _head.PositionOf(stream).Next;

    public void OnPurged(StreamId stream) => OnPassed(stream, _head.PositionOf(stream).Next);

    /// <summary>The reader has read, or retention has deleted, all batches of the stream below <paramref name="next"/>.</summary>
    public void OnPassed(StreamId stream, Sequence next)
    {
        lock (_behind)
        {
            if (!IsHistory(stream, next))
            {
                _behind.Remove(stream);
            }

            if (_behind.Count == 0)
            {
                _reached.TrySetResult();
            }
        }
    }
}
