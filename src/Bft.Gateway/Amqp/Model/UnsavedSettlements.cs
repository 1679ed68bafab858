namespace Bft.Gateway.Amqp;

/// <summary>Asks for a commit when a crash would bring back enough settled messages to make a queue drop its oldest.</summary>
/// <remarks>
/// A start routes the last messages again, but knows nothing of their acks. In a queue with a length limit, they could push
/// out a job that a slow worker still had. Confirms wait for the commit.
/// </remarks>
internal sealed class UnsavedSettlements(MessageStore store, QueueSettings settings)
{
    private long _count; // since the last commit that this queue has asked for
    private long _bytes;

    public static bool MatterFor(QueueSettings settings) =>
        settings is { IsDurable: true, Overflow: Overflow.DropHead } && (settings.LengthMax ?? settings.BytesMax) is not null;

    /// <summary>Notes a message that a consumer has acknowledged or rejected.</summary>
    public void Add(QueuedMessage message)
    {
        (_count, _bytes) = (_count + 1, _bytes + message.BodyBytes);
        SaveIfNeeded();
    }

    /// <summary>Call it whenever the queue has grown.</summary>
    public void SaveIfNeeded()
    {
        if (_count > 0 && (store.Ready + store.Taken + _count > settings.LengthMax
            || store.ReadyBytes + store.TakenBytes + _bytes > settings.BytesMax))
        {
            store.Host.Saved.State.Request();
            (_count, _bytes) = (0, 0);
        }
    }
}
