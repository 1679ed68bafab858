using Bft.Client;

namespace Bft.Gateway.Amqp;

/// <summary>The messages of one queue, by priority and age, and the contents that it keeps in memory.</summary>
internal sealed class MessageStore(VirtualHost host, long number, bool isSaved)
{
    private readonly List<Lane> _lanes = []; // the highest priority first; bound: 256

    public VirtualHost Host => host;

    /// <summary>The queue's number in the saved state.</summary>
    public long Number => number;

    public bool IsSaved => isSaved;

    /// <summary>The messages that wait for a consumer.</summary>
    public long Ready { get; private set; }

    public long ReadyBytes { get; private set; }

    public long Taken { get; private set; }

    public long TakenBytes { get; private set; }

    public long CachedBytes { get; private set; }

    /// <summary>Whether the queue holds more contents than it should.</summary>
    public bool IsOverShare => CachedBytes > host.Budget.CacheShare;

    /// <summary>The messages that wait, in the order of their delivery.</summary>
    public IEnumerable<QueuedMessage> Waiting => _lanes.SelectMany(lane => lane.Waiting);

    public QueuedMessage? Peek()
    {
        QueuedMessage? first = null;
        for (int i = 0; i < _lanes.Count && first is null && Ready > 0; i++)
        {
            first = _lanes[i].Peek();
        }

        return first;
    }

    public List<QueuedMessage> FindHeldRejections() =>
        [.. AllPages().Where(page => !page.IsEncoded).SelectMany(page => page.Messages).Where(one => one.IsRejectionHeld)];

    public void Add(QueuedMessage message, int priority)
    {
        LaneOf(priority).Add(message);
        CountHolder(message, 1);
        Count(message, 1);
    }

    public void Restore(int priority, long pageNumber, byte[] saved)
    {
        Page page = LaneOf(priority).Restore(pageNumber, saved);
        (Ready, ReadyBytes) = (Ready + page.Count, ReadyBytes + page.BodyBytes);
    }

    public void SetState(QueuedMessage message, MessageState state)
    {
        Count(message, -1);
        message.Page.Lane.SetState(message, state);
        Count(message, 1);
        if (state == MessageState.Gone)
        {
            Detach(message);
            CountHolder(message, -1);
        }
    }

    public void Attach(QueuedMessage message, Content content)
    {
        message.Content = content;
        CachedBytes += content.Bytes;
        host.Budget.CachedBytes += content.Holders++ == 0 ? content.Bytes : 0;
    }

    public void Detach(QueuedMessage message)
    {
        if (message.Content is { } content)
        {
            message.Content = null;
            CachedBytes -= content.Bytes;
            host.Budget.CachedBytes -= --content.Holders == 0 ? content.Bytes : 0;
        }
    }

    /// <summary>Drops the waiting messages, and if asked to also those that consumers have.</summary>
    public void Clear(bool includesTaken)
    {
        foreach (Page page in AllPages())
        {
            if (page.IsEncoded)
            {
                (Ready, ReadyBytes) = (Ready - page.Count, ReadyBytes - page.BodyBytes);
                foreach (MessagePosition position in host.LargeBodies.IsAnyQueued ? page.Positions() : [])
                {
                    host.LargeBodies.Count(position, isSaved, -1);
                }

                page.Lane.Delete(page);
            }
            else
            {
                Drop(page, message => includesTaken || message.State != MessageState.Taken);
            }
        }
    }

    /// <summary>Drops the waiting messages that retention or a purge has deleted, and returns how many those were.</summary>
    /// <remarks>The oldest are deleted first, so it decodes pages only until one has lost nothing.</remarks>
    public long DropLost()
    {
        (long before, Lane? intact) = (Ready, null);
        foreach (Page page in AllPages().Where(page => !page.IsEncoded || page.Lane != intact))
        {
            bool wasEncoded = page.IsEncoded;
            int dropped = Drop(page, message => message.IsLost && message.State != MessageState.Taken);
            if (wasEncoded && page.Count > 0)
            {
                intact = dropped == 0 ? page.Lane : intact;
                page.Lane.TryEncode(page);
            }
        }

        return before - Ready;
    }

    /// <summary>Frees the memory of the waiting messages. They will be fetched from the witnesses.</summary>
    public void Evict()
    {
        foreach (Page page in AllPages().Where(page => !page.IsEncoded))
        {
            page.Messages.FindAll(message => message.State != MessageState.Taken).ForEach(Detach);
            page.Lane.TryEncode(page);
        }
    }

    public List<Page> AllPages() => [.. _lanes.SelectMany(lane => lane.Pages)];

    private int Drop(Page page, Predicate<QueuedMessage> isDropped)
    {
        List<QueuedMessage> dropped = page.Messages.FindAll(message => message.State != MessageState.Gone && isDropped(message));
        dropped.ForEach(message => SetState(message, MessageState.Gone));
        return dropped.Count;
    }

    private void CountHolder(QueuedMessage message, int change)
    {
        if (host.LargeBodies.IsAnyQueued)
        {
            host.LargeBodies.Count(message.Position, isSaved, change);
        }
    }

    private Lane LaneOf(int priority)
    {
        int index = 0;
        while (index < _lanes.Count && _lanes[index].Priority > priority)
        {
            index++;
        }

        if (index == _lanes.Count || _lanes[index].Priority != priority)
        {
            _lanes.Insert(index, new Lane(this, priority));
        }

        return _lanes[index];
    }

    private void Count(QueuedMessage message, int sign)
    {
        if (message.State is MessageState.Fresh or MessageState.Returned)
        {
            (Ready, ReadyBytes) = (Ready + sign, ReadyBytes + (sign * message.BodyBytes));
        }
        else if (message.State == MessageState.Taken)
        {
            (Taken, TakenBytes) = (Taken + sign, TakenBytes + (sign * message.BodyBytes));
        }
    }
}
