namespace Bft.Gateway.Amqp;

/// <summary>Knows since when the messages and declarations of clients have been waiting for room or the witnesses.</summary>
internal sealed class PendingRequests
{
    private readonly LinkedList<(long Since, int Count)> _byAge = []; // bound: the messages in flight, and the connections

    public long? OldestSince => _byAge.First?.Value.Since;

    /// <summary>The requests of one millisecond share an entry.</summary>
    public Request Begin(long now)
    {
        Request request = new(_byAge.Last?.Value.Since == now ? _byAge.Last : _byAge.AddLast((now, 0)));
        return request.Share();
    }

    public void End(Request request)
    {
        if (--request.Entry.ValueRef.Count == 0)
        {
            _byAge.Remove(request.Entry);
        }
    }

    internal readonly record struct Request(LinkedListNode<(long Since, int Count)> Entry)
    {
        /// <summary>Begins a further request of the same time. This one must not have ended.</summary>
        public Request Share()
        {
            Entry.ValueRef.Count++;
            return this;
        }
    }
}
