namespace Bft.Gateway.Amqp;

/// <summary>Handles the methods with which a channel takes and settles messages.</summary>
internal sealed class ConsumerMethods(AmqpClient client, AmqpChannel channel)
{
    private ChannelState State => channel.State;

    public void Settle(Method method, FieldReader arguments)
    {
        (ulong tag, Bits bits) = (arguments.U64(), arguments.Bits());
        Settlement settlement = method == Method.BasicAck ? Settlement.Ack
            : bits[method == Method.BasicNack ? 1 : 0] ? Settlement.Requeue
            : Settlement.Reject;
        using (client.StateLock.Enter())
        {
            if (client.State.IsAbandoned)
            {
                return;
            }

            List<UnackedDelivery> taken = State.Unacked.Take(tag, isMultiple: method != Method.BasicReject && bits[0]);
            if (channel.Transaction is { } transaction)
            {
                transaction.Add(taken, settlement);
                return;
            }

            client.State.Settlements.Settle(State, taken, settlement);
            client.Host.Pump();
        }
    }

    public async Task GetAsync(FieldReader arguments)
    {
        (_, string name, bool needsAck) = (arguments.U16(), channel.QueueNamed(arguments.ShortText()), !arguments.Bits()[0]);
        await client.StateLock.WaitUntilAsync(client.Feed.Progress, TryGet, client.Ended);

        bool TryGet()
        {
            client.RequireRead(needsMessages: true);
            MessageQueue queue = channel.RequireQueue(name);
            if (needsAck && !State.MayHoldMore)
            {
                throw AmqpException.Precondition("too many messages are unacknowledged. Raise --limit unacked");
            }

            bool isKnown = queue.TryPeek(out QueuedMessage? head);
            if (!isKnown)
            {
                client.Host.Pump();
                isKnown = queue.TryPeek(out head);
            }

            if (isKnown && head is null)
            {
                channel.Send(Outbox.Begin(Method.BasicGetEmpty).ShortText(""));
            }
            else if (isKnown)
            {
                State.Get(queue, head!, needsAck);
            }

            client.Host.Pump();
            return isKnown;
        }
    }

    /// <summary>The caller must hold the state's lock.</summary>
    public void OnMethod(Method method, FieldReader arguments)
    {
        switch (method)
        {
            case Method.BasicQos:
                (uint bytes, ushort count, bool isForChannel) = (arguments.U32(), arguments.U16(), arguments.Bits()[0]);
                State.SetPrefetch(
                    bytes == 0 ? count : throw new AmqpException(ReplyCode.NotImplemented, "prefetch_size!=0"), isForChannel);
                channel.Send(Method.BasicQosOk);
                break;
            case Method.BasicConsume:
                Consume(arguments);
                break;
            case Method.BasicCancel:
                (string tag, bool isSilent) = (arguments.ShortText(), arguments.Bits()[0]);
                State.Cancel(tag);
                if (!isSilent)
                {
                    channel.Send(Outbox.Begin(Method.BasicCancelOk).ShortText(tag));
                }

                break;
            case Method.BasicRecover or Method.BasicRecoverAsync:
                State.Settle(
                    arguments.Bits()[0]
                        ? State.Unacked.TakeAll()
                        : throw new AmqpException(ReplyCode.NotImplemented, "requeue=false"),
                    Settlement.Requeue);
                if (method == Method.BasicRecover)
                {
                    channel.Send(Method.BasicRecoverOk);
                }

                break;
            case Method.BasicCancelOk:
                break; // Some clients answer the gateway's cancel, although it asks for no answer.
            default:
                throw AmqpException.Unexpected(method);
        }
    }

    private void Consume(FieldReader arguments)
    {
        (_, string name) = (arguments.U16(), channel.QueueNamed(arguments.ShortText()));
        string tag = arguments.ShortText();
        (_, bool isNoAck, bool isExclusive, bool isSilent) = arguments.Bits();
        FieldTable table = arguments.Table();
        client.LogIgnored(name, QueueSettings.IgnoredIn(table));
        State.RequireFreeTag(tag = tag.Length > 0 ? tag : WireText.Random("amq.ctag-"));
        client.RequireRead(needsMessages: true);
        if (name == Topology.ReplyQueue)
        {
            State.ConsumeReplies(tag, needsAck: !isNoAck);
        }
        else
        {
            State.Consume(new QueueConsumer(State, channel.RequireQueue(name), tag)
            {
                NeedsAck = !isNoAck,
                IsExclusive = isExclusive,
                Priority = table["x-priority"] is not { } priority ? 0
                    : priority.Integer ?? throw AmqpException.Precondition("invalid arg 'x-priority': it must be an integer"),
            });
        }

        if (!isSilent)
        {
            channel.Send(Outbox.Begin(Method.BasicConsumeOk).ShortText(tag));
        }
    }
}
