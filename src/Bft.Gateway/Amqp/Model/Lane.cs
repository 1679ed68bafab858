namespace Bft.Gateway.Amqp;

/// <summary>The messages of one priority in a queue, in their order. One that is given back keeps its place.</summary>
internal sealed class Lane(MessageStore store, int priority)
{
    private static readonly Comparer<QueuedMessage> Order =
        Comparer<QueuedMessage>.Create((left, right) => (left.Page.Number, left.Slot).CompareTo((right.Page.Number, right.Slot)));

    private readonly LinkedList<Page> _pages = []; // bound: QueueBudget.IndexBytes
    private readonly SortedSet<QueuedMessage> _returned = new(Order); // bound: QueueBudget.IndexBytes
    private LinkedListNode<Page>? _front; // No page before this one has a fresh message.
    private long _lastNumber;

    public int Priority => priority;

    public IReadOnlyCollection<Page> Pages => _pages;

    /// <summary>The messages that wait, in their order. Pages are decoded as they are reached.</summary>
    public IEnumerable<QueuedMessage> Waiting
    {
        get
        {
            foreach (QueuedMessage message in _returned)
            {
                yield return message;
            }

            for (LinkedListNode<Page>? page = _front; page is not null; page = page.Next)
            {
                foreach (QueuedMessage message in page.Value.Messages.Where(one => one.State == MessageState.Fresh))
                {
                    yield return message;
                }
            }
        }
    }

    public QueuedMessage? Peek()
    {
        for (; _returned.Count == 0 && _front is not null; _front = _front.Next)
        {
            if (_front.Value.FirstFresh() is { } fresh)
            {
                return fresh;
            }
        }

        return _returned.Min;
    }

    public void Add(QueuedMessage message)
    {
        if (_pages.Last?.Value is not { IsFull: false })
        {
            if (_pages.Last?.Value is { IsEncoded: false } full
                && (store.Host.Budget.IsIndexShort || full.Messages.Exists(IsOnlyAtWitnesses)))
            {
                TryEncode(full);
            }

            _pages.AddLast(new Page(store, this, ++_lastNumber).Node);
        }

        _pages.Last!.Value.Add(message);
        _front ??= _pages.Last;
    }

    public Page Restore(long number, byte[] saved)
    {
        _pages.AddLast(new Page(store, this, _lastNumber = number, saved).Node);
        _front ??= _pages.Last;
        return _pages.Last!.Value;
    }

    public void SetState(QueuedMessage message, MessageState state)
    {
        if (message.State == MessageState.Returned)
        {
            _returned.Remove(message);
        }

        if (state == MessageState.Returned)
        {
            _returned.Add(message);
        }

        if (state != MessageState.Gone)
        {
            message.State = state;
            message.Page.OnChanged();
            return;
        }

        message.Page.Remove(message);
        if (message.Page.Count == 0)
        {
            Delete(message.Page);
        }
    }

    /// <summary>The first page stays decoded, because the next delivery needs it.</summary>
    public void TryEncode(Page page)
    {
        if (page.Node != _front)
        {
            page.TryEncode();
        }
    }

    public void Delete(Page page)
    {
        _front = _front == page.Node ? _front.Next : _front;
        _pages.Remove(page.Node);
        page.Delete();
    }

    private static bool IsOnlyAtWitnesses(QueuedMessage message) => message is { State: MessageState.Fresh, Content: null };
}
