using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>O13: finds the position in an order before which all is committed, although each stream is committed by itself. Thread-safe.</summary>
internal sealed class CursorMark(Digest order)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<StreamId, (long First, Sequence Last)> _uncommitted = []; // bound: the topic's streams
    private long? _next;

    public void OnDelivered(Slot batch, long position)
    {
        lock (_lock)
        {
            long first = _uncommitted.TryGetValue(batch.Stream, out (long First, Sequence) known) ? known.First : position;
            _uncommitted[batch.Stream] = (first, batch.Sequence);
            _next = position + 1;
        }
    }

    /// <summary>Takes a commit that is about to be written, and returns the mark that holds with it.</summary>
    /// <param name="stream">The commit's stream.</param>
    /// <param name="to">Its place in that stream.</param>
    /// <param name="position">The position of its batch in the order, if that is known.</param>
    public OrderMark? OnCommitting(StreamId stream, CursorPosition to, long? position)
    {
        lock (_lock)
        {
            if (_uncommitted.TryGetValue(stream, out (long First, Sequence Last) open))
            {
                if (to.Next > open.Last)
                {
                    _uncommitted.Remove(stream);
                }
                else if (position > open.First)
                {
                    _uncommitted[stream] = (position.Value, open.Last);
                }
            }

            return _next is { } next ? new OrderMark(order, _uncommitted.Values.Select(one => one.First).Append(next).Min()) : null;
        }
    }
}
