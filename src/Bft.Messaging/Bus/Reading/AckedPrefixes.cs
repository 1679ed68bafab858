using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>
/// Finds how far a cursor may move when messages are acknowledged in any order. A commit is cumulative, so committing
/// each ack would lose the unfinished messages before it. Thread-safe.
/// </summary>
internal sealed class AckedPrefixes
{
    // Each entry is a pending message, with the point after the acknowledged messages that directly follow it.
    private readonly Dictionary<StreamId, LinkedList<CommitPoint>> _pending = []; // bound: ReadOptions.MaxAckPending

    /// <summary>A caller can hold this lock to make more happen together with an ack.</summary>
    public Lock Gate { get; } = new();

    /// <summary>Adds a message that was delivered, and returns the handle for its ack.</summary>
    public LinkedListNode<CommitPoint> Add(CommitPoint after)
    {
        lock (Gate)
        {
            if (!_pending.TryGetValue(after.Stream, out LinkedList<CommitPoint>? stream))
            {
                _pending.Add(after.Stream, stream = []);
            }

            return stream.AddLast(after);
        }
    }

    /// <summary>Returns false if the message was acknowledged before.</summary>
    /// <param name="message">The handle.</param>
    /// <param name="commit">Where the cursor may move now, or null while an earlier message is pending.</param>
    public bool TryAck(LinkedListNode<CommitPoint> message, out CommitPoint? commit)
    {
        lock (Gate)
        {
            commit = null;
            if (message.List is not { } stream)
            {
                return false;
            }

            if (message.Previous is { } earlier)
            {
                earlier.Value = message.Value;
            }
            else
            {
                commit = message.Value;
            }

            stream.Remove(message);
            if (stream.Count == 0)
            {
                _pending.Remove(message.Value.Stream);
            }

            return true;
        }
    }
}
