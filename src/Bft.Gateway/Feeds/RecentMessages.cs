using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The last messages of one topic, as a list that readers follow. Callers must hold the state's lock.</summary>
internal sealed class RecentMessages
{
    private readonly Budget _budget;
    private Node _first = new(); // It holds no message, and comes before the oldest.
    private Node _last;
    private Cursor _tail; // before the oldest message

    public RecentMessages(Topic topic, Budget budget) => (_budget, _tail, _last) = (budget, new Cursor(topic), _first);

    public void Add(Entry entry)
    {
        _last = _last.Next = new Node { Entry = entry };
        _budget.Add(this, _last);
    }

    /// <summary>Begins again at a position. Readers that are before it must ask the witnesses.</summary>
    public void Reset(Cursor head)
    {
        for (Node? node = _first; node is not null; node = node.Evict())
        {
            node.Entry = null;
        }

        (_last, _tail) = (_first = new Node(), head.Copy());
    }

    public void Purge(Cursor head)
    {
        Reset(head);
        _budget.Forget(this);
    }

    /// <summary>Evicts the messages up to a node, after which a reader can still go on.</summary>
    public void EvictUpTo(Node last)
    {
        while (last.Entry is not null)
        {
            Evict(_first.Next!);
        }

        _budget.ForgetEvicted();
    }

    /// <summary>Returns the node after which a reader goes on, or null if it needs older messages.</summary>
    public Node? Before(Cursor position, Cursor head) => position.Covers(head) ? _last : position.Covers(_tail) ? _first : null;

    private void Evict(Node oldest)
    {
        if (oldest.Entry is { } entry)
        {
            _tail.Set(entry.Position.Stream, entry.After);
            _first.Evict();
            (_first, oldest.Entry) = (oldest, null);
        }
    }

    internal sealed class Node
    {
        public Entry? Entry { get; set; }

        public Node? Next { get; set; }

        public bool IsEvicted { get; private set; }

        /// <summary>Ends the link, or a reader that has stopped here would keep all later messages in memory.</summary>
        public Node? Evict()
        {
            (Node? next, Next, IsEvicted) = (Next, null, true);
            return next;
        }
    }

    /// <summary>Evicts the oldest messages of all topics.</summary>
    internal sealed class Budget(long bytesMax)
    {
        private readonly Queue<(RecentMessages Topic, Node Node, int Bytes)> _oldestFirst = new(); // bound: bytesMax
        private long _bytes;

        public void Forget(RecentMessages topic)
        {
            for (int left = _oldestFirst.Count; left > 0; left--)
            {
                (RecentMessages Topic, Node, int Bytes) next = _oldestFirst.Dequeue();
                if (next.Topic == topic)
                {
                    _bytes -= next.Bytes;
                }
                else
                {
                    _oldestFirst.Enqueue(next);
                }
            }
        }

        public void ForgetEvicted()
        {
            while (_oldestFirst.TryPeek(out (RecentMessages, Node Node, int Bytes) oldest) && oldest.Node.Entry is null)
            {
                _bytes -= _oldestFirst.Dequeue().Bytes;
            }
        }

        public void Add(RecentMessages topic, Node node)
        {
            _oldestFirst.Enqueue((topic, node, node.Entry!.Bytes));
            for (_bytes += node.Entry.Bytes; _bytes > bytesMax;)
            {
                (RecentMessages owner, Node oldest, int bytes) = _oldestFirst.Dequeue();
                owner.Evict(oldest);
                _bytes -= bytes;
            }
        }
    }
}
