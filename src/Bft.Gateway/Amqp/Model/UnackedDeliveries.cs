namespace Bft.Gateway.Amqp;

/// <summary>How a client ends a delivery.</summary>
internal enum Settlement
{
    Ack,
    Requeue,
    Reject,

    /// <summary>The gateway puts the message back, which counts as no failed delivery.</summary>
    Release,
}

/// <summary>A message that a channel has sent, and that the client has not settled yet.</summary>
/// <param name="Tag">Its delivery tag.</param>
/// <param name="Queue">Its queue.</param>
/// <param name="Message">The message.</param>
/// <param name="Consumer">Null for a basic.get.</param>
internal sealed record UnackedDelivery(ulong Tag, MessageQueue Queue, QueuedMessage Message, QueueConsumer? Consumer);

/// <summary>The unsettled deliveries of one channel, in the order of their tags.</summary>
internal sealed class UnackedDeliveries
{
    private readonly LinkedList<UnackedDelivery> _inOrder = []; // bound: the limit on unacked messages
    private readonly Dictionary<ulong, LinkedListNode<UnackedDelivery>> _byTag = []; // bound: the same

    public void Add(UnackedDelivery delivery) => _byTag[delivery.Tag] = _inOrder.AddLast(delivery);

    /// <summary>Takes back deliveries that were taken for a transaction.</summary>
    public void Restore(IEnumerable<UnackedDelivery> deliveries) =>
        TakeAll().Concat(deliveries).OrderBy(delivery => delivery.Tag).ToList().ForEach(Add);

    public List<UnackedDelivery> TakeAll() => Take(0, isMultiple: true);

    /// <summary>Removes one delivery, or all up to it. The tag 0 with <paramref name="isMultiple"/> means all.</summary>
    /// <exception cref="AmqpException">The tag is unknown, or settled already.</exception>
    public List<UnackedDelivery> Take(ulong tag, bool isMultiple)
    {
        LinkedListNode<UnackedDelivery>? last = tag == 0 && isMultiple ? _inOrder.Last
            : _byTag.GetValueOrDefault(tag) ?? throw AmqpException.Precondition($"unknown delivery tag {tag}");
        List<UnackedDelivery> taken = [];
        while (last?.List is not null)
        {
            LinkedListNode<UnackedDelivery> next = isMultiple ? _inOrder.First! : last;
            _inOrder.Remove(next);
            _byTag.Remove(next.Value.Tag);
            taken.Add(next.Value);
        }

        return taken;
    }
}
