namespace Bft.Gateway.Amqp;

/// <summary>Knows since when the messages and declarations of clients have been waiting for the witnesses.</summary>
internal sealed class PendingRequests
{
    private readonly LinkedList<(long Since, int Count)> _byAge = []; // bound: the messages in flight, and the connections

    public long? OldestSince => _byAge.First?.Value.Since;

    /// <summary>Returns the argument for <see cref="End"/>. The requests of one millisecond share it.</summary>
    public LinkedListNode<(long Since, int Count)> Begin(long now)
    {
        LinkedListNode<(long Since, int Count)> request = _byAge.Last?.Value.Since == now ? _byAge.Last : _byAge.AddLast((now, 0));
        request.ValueRef.Count++;
        return request;
    }

    public void End(LinkedListNode<(long Since, int Count)> request)
    {
        if (--request.ValueRef.Count == 0)
        {
            _byAge.Remove(request);
        }
    }
}
