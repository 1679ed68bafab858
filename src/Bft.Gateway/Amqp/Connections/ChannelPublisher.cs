namespace Bft.Gateway.Amqp;

/// <summary>Puts one channel's messages together from their frames, checks them, and hands them on.</summary>
internal sealed class ChannelPublisher(AmqpClient client, AmqpChannel channel)
{
    /// <summary>A connection may have this many of the cluster's largest messages unfinished, on different channels.</summary>
    private const int PartialMessagesMax = 32;

    /// <summary>It may always have this many bodies of the largest size unfinished.</summary>
    private const int PartialBodiesMin = 4;

    private (string Exchange, string RoutingKey, bool IsMandatory)? _method;
    private BasicProperties? _properties;
    private FieldWriter? _body;
    private int _bodyBytes;
    private long _partialBytes;
    private ulong _lastNumber;

    public bool Confirms { get; set; }

    public bool IsInMessage => _method is not null;

    public ValueTask OnFrameAsync(Frame frame, FieldReader fields)
    {
        FrameType expected = _method is null ? FrameType.Method : _properties is null ? FrameType.Header : FrameType.Body;
        client.Current = _method is null ? client.Current : Method.BasicPublish;
        if (frame.Type != expected)
        {
            throw new AmqpException(ReplyCode.UnexpectedFrame, $"expected a {expected} frame, and got a {frame.Type} frame");
        }

        if (frame.Type == FrameType.Method)
        {
            (_, string exchange, string key, Bits bits) = (fields.U16(), fields.ShortText(), fields.ShortText(), fields.Bits());
            _method = bits[1] ? throw new AmqpException(ReplyCode.NotImplemented, "immediate=true") : (exchange, key, bits[0]);
            return ValueTask.CompletedTask;
        }

        ReadOnlyMemory<byte> body = frame.Type == FrameType.Header ? OnHeader(fields) : OnBody(frame.Payload);
        return body.Length == _bodyBytes ? OnMessageAsync(body) : ValueTask.CompletedTask;
    }

    /// <summary>Drops the message that has partly arrived.</summary>
    public void Abandon()
    {
        client.Input.PartialBytes -= _partialBytes;
        (_method, _properties, _body, _partialBytes) = (null, null, null, 0);
    }

    /// <summary>Publishes a checked message, or returns it if it is mandatory and no queue would take it.</summary>
    public ValueTask SubmitAsync(OutgoingMessage message)
    {
        if (!client.Tracker.HasRoomFor(message))
        {
            return new(SubmitWhenRoomAsync(message));
        }

        Submit(message, accepted: null);
        return ValueTask.CompletedTask;
    }

    private Task SubmitWhenRoomAsync(OutgoingMessage message) => client.WhilePendingAsync(async accepted =>
    {
        await client.Tracker.WhenRoomAsync(message);
        Submit(message, accepted);
    });

    private void Submit(OutgoingMessage message, PendingRequests.Request? accepted)
    {
        bool isReturned = message.Returnable is { } sent && client.Mapping.AsDelivered(sent) is var content
            && !client.StateLock.Locked(() => client.Host.Reaches(content));
        if (isReturned)
        {
            message.Return(client.Outbox);
        }

        message.Number = Confirms ? ++_lastNumber : 0;
        if (!isReturned || Confirms)
        {
            client.Tracker.Add(message, isPublished: !isReturned, accepted);
        }
    }

    private ReadOnlyMemory<byte> OnHeader(FieldReader fields)
    {
        (ushort methodClass, _, ulong size) = (fields.U16(), fields.U16(), fields.U64());
        if (methodClass != Frame.BasicClass)
        {
            throw new AmqpException(
                ReplyCode.UnexpectedFrame, $"expected a content header for class 60, and got one for {methodClass}");
        }

        int sizeMax = client.Mapping.BodyBytesMax;
        _bodyBytes = size <= (ulong)sizeMax
            ? (int)size
            : throw AmqpException.Precondition($"message size {size} is larger than configured max size {sizeMax}");
        if (_bodyBytes > client.Mapping.UnsplitBytesMax && client.Tracker.LargeBytesMax is { } fits && _bodyBytes > fits)
        {
            throw AmqpException.Precondition($"message size {size} is larger than the {fits} bytes that fit the retainBytes of the vhost's topic");
        }

        _properties = BasicProperties.Parse(fields.Rest);
        CountPartial(fields.Rest.Length);
        return default;
    }

    /// <summary>The buffer grows with what has arrived, because a declared size costs a client nothing.</summary>
    private ReadOnlyMemory<byte> OnBody(ReadOnlyMemory<byte> part)
    {
        if ((_body?.Written.Length ?? 0) + part.Length > _bodyBytes)
        {
            throw AmqpException.Malformed("a message's body is longer than its header says");
        }

        CountPartial(part.Length);
        return part.Length == _bodyBytes ? part : (_body ??= new FieldWriter(part.Length)).Raw(part.Span).Written;
    }

    private void CountPartial(int bytes)
    {
        _partialBytes += bytes;
        client.Input.PartialBytes += bytes;
        long bodyBytes = Math.Max(client.Mapping.BodyBytesMax, Frame.BytesMax);
        long messageBytes = Math.Clamp(client.Mapping.UnsplitBytesMax, Frame.BytesMax, bodyBytes);
        if (client.Input.PartialBytes > Math.Max(PartialMessagesMax * messageBytes, PartialBodiesMin * bodyBytes))
        {
            throw new AmqpException(ReplyCode.ResourceError, "too many large messages are unfinished on this connection");
        }
    }

    private ValueTask OnMessageAsync(ReadOnlyMemory<byte> body)
    {
        ((string exchange, string key, bool isMandatory), BasicProperties properties) = (_method!.Value, _properties!.Value);
        Abandon();
        using (client.StateLock.Enter())
        {
            RequireOpen(exchange);
            properties = WithReplyAddress(properties);

            // Another gateway may have a queue for the message, or the caller that waits for this reply.
            isMandatory = isMandatory && !client.Feed.Options.IsShared && client.Feed.MayRead
                && !(exchange.Length == 0 && key.StartsWith(Topology.ReplyQueue, StringComparison.Ordinal));
        }

        Content sent = new(exchange, key, properties, body);
        PublishFlags flags = Check(sent) | (isMandatory ? PublishFlags.Mandatory : PublishFlags.None)
            | (Confirms || channel.Transaction is not null ? PublishFlags.Confirmed : PublishFlags.None);
        OutgoingMessage message =
            new(channel, client.Mapping.ToPublication(client.Feed.Topic, sent, flags), isMandatory ? sent : null);
        if (Confirms && client.Tracker.IsAllConfirmed && !message.IsLarge)
        {
            message.Address = client.Mapping.AsDelivered(new Content(exchange, key, properties, default));
        }

        channel.Transaction?.Add(message);
        return channel.Transaction is null ? SubmitAsync(message) : ValueTask.CompletedTask;
    }

    private void RequireOpen(string exchange)
    {
        if (!client.MayPublish)
        {
            throw new AmqpException(
                ReplyCode.AccessRefused,
                $"the user or the gateway's key may not publish in the topic of vhost '{client.Host.Name}'");
        }

        Topology topology = client.Host.Topology;
        if (topology.FindQueueBehind(exchange) is null
            && (topology.FindExchange(exchange) ?? throw topology.NotFound("exchange", exchange)).Settings.IsInternal)
        {
            throw new AmqpException(
                ReplyCode.AccessRefused, $"cannot publish to internal {topology.Describe("exchange", exchange)}");
        }
    }

    private BasicProperties WithReplyAddress(BasicProperties properties) =>
        properties.Text(Property.ReplyTo) != Topology.ReplyQueue ? properties
        : channel.State.ReplyConsumer is { } consumer ? properties.With(Property.ReplyTo, WireText.ToBytes(consumer.Queue.Name))
        : throw AmqpException.Precondition("fast reply consumer does not exist");

    private PublishFlags Check(Content sent)
    {
        (string? user, FieldTable headers) = (sent.Properties.Text(Property.UserId), sent.Properties.Headers);
        if (user is not null && user != client.Login && !client.User.IsImpersonator)
        {
            throw AmqpException.Precondition($"user_id property set to '{user}' but authenticated user was '{client.Login}'");
        }

        if (sent.TimeToLiveMs is null && sent.Properties.Text(Property.Expiration) is { } expiration)
        {
            throw AmqpException.Precondition($"invalid expiration '{expiration}'");
        }

        if (headers[Content.CopyHeader] is { Type: not 'A' } || headers[Content.BlindCopyHeader] is { Type: not 'A' })
        {
            throw AmqpException.Precondition("invalid message: the headers CC and BCC must be arrays");
        }

        return user is null ? PublishFlags.None : PublishFlags.UserChecked;
    }
}
