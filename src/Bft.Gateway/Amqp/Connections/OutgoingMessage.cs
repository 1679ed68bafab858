namespace Bft.Gateway.Amqp;

/// <summary>A client's message between its checks and its confirm.</summary>
/// <param name="channel">Where it came from.</param>
/// <param name="publication">The message for the witnesses.</param>
/// <param name="returnable">The message as it was sent, if it must be returned when it reaches no queue.</param>
internal sealed class OutgoingMessage(AmqpChannel channel, Publication publication, Content? returnable)
{
    private Publication? _publication = publication;

    public AmqpChannel Channel => channel;

    public Content? Returnable => returnable;

    public int Bytes { get; } = Entry.BytesOf(publication.Message);

    public bool IsLarge { get; } = publication.IsLarge;

    /// <summary>The number by which it is confirmed, or 0 on a channel without confirms.</summary>
    public ulong Number { get; set; }

    public PublishPipeline<OutgoingMessage>.Item Item { get; set; } = null!;

    /// <summary>When this is safe, the next run finds the message and the declarations by which it was routed.</summary>
    public Fence Fence { get; set; }

    /// <summary>What it is routed by. It is kept until the certificate, and only if its client may be waiting for this confirm alone.</summary>
    public Content? Address { get; set; }

    /// <summary>Whether it was confirmed before it was routed.</summary>
    public bool IsConfirmed { get; set; }

    /// <summary>Whether a full queue has rejected it.</summary>
    public bool IsRejected { get; set; }

    /// <summary>Hands the message over, so that it is not kept until the confirm.</summary>
    /// <remarks>Its TTL begins only now, because RabbitMQ does not count the time in a transaction or while blocked.</remarks>
    public Publication TakePublication(long nowMs)
    {
        Publication taken = Interlocked.Exchange(ref _publication, null)!;
        MessageMapping.Stamp(taken, nowMs);
        return taken;
    }

    public void Return(Outbox outbox)
    {
        Content sent = returnable!;
        FieldTable headers = sent.Properties.Headers;
        outbox.Send(
            channel.Number,
            Outbox.Begin(Method.BasicReturn).U16((int)ReplyCode.NoRoute).ShortText("NO_ROUTE").ShortText(sent.Exchange)
                .ShortText(sent.RoutingKey),
            headers[Content.BlindCopyHeader] is null
                ? sent.Properties
                : sent.Properties.With(headers.Without(Content.BlindCopyHeader)),
            sent.Body);
    }
}
