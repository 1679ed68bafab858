namespace Bft.Gateway.Amqp;

/// <summary>One channel: it puts the methods in order with the earlier messages, and closes on an error.</summary>
internal sealed class AmqpChannel
{
    private readonly AmqpClient _client;
    private readonly ChannelPublisher _publisher;
    private readonly ConsumerMethods _consuming;
    private readonly TopologyMethods _declaring;

    /// <summary>The caller must hold the state's lock.</summary>
    public AmqpChannel(AmqpClient client, ushort number)
    {
        (_client, State) = (client, new ChannelState(client.State, number));
        (_publisher, _consuming, _declaring) = (new(client, this), new(client, this), new(client, this));
    }

    public ChannelState State { get; }

    public ushort Number => State.Number;

    /// <summary>Whether either side has closed it. It changes under the state's lock.</summary>
    public bool IsClosed { get; private set; }

    /// <summary>Null unless the channel is transactional.</summary>
    public Transaction? Transaction { get; private set; }

    /// <summary>The queue that the channel has declared last, for which an empty name stands.</summary>
    public string? LastQueue { get; set; }

    /// <summary>RabbitMQ drops line breaks from names, and clients rely on finding a queue under either spelling.</summary>
    public static string Strip(string name) =>
        name.Replace("\r", "", StringComparison.Ordinal).Replace("\n", "", StringComparison.Ordinal);

    /// <exception cref="AmqpException">The name is empty, and the channel has declared no queue.</exception>
    public string QueueNamed(string name) =>
        name.Length > 0 ? name : LastQueue ?? throw new AmqpException(ReplyCode.NotFound, "no previously declared queue");

    /// <summary>Returns a queue that this connection may use. The caller must hold the state's lock.</summary>
    /// <exception cref="AmqpException">There is none, or it is another connection's.</exception>
    public MessageQueue RequireQueue(string name)
    {
        Topology topology = _client.Host.Topology;
        MessageQueue queue = topology.FindQueue(name) ?? throw topology.NotFound("queue", name);
        return queue.Owner is null || queue.Owner == _client.State ? queue : throw topology.Locked(queue);
    }

    /// <summary>Returns false when the channel's number is free again.</summary>
    /// <exception cref="AmqpException">The connection must be closed.</exception>
    public async ValueTask<bool> OnFrameAsync(Frame frame, FieldReader arguments)
    {
        Method method = _client.Current;
        if (IsClosed)
        {
            if (method == Method.ChannelClose)
            {
                _client.Outbox.Send(Number, Method.ChannelCloseOk);
            }

            return method != Method.ChannelCloseOk;
        }

        try
        {
            if (frame.Type != FrameType.Method || _publisher.IsInMessage || method == Method.BasicPublish)
            {
                await _publisher.OnFrameAsync(frame, arguments);
            }
            else if (method == Method.BasicAck)
            {
                _consuming.Settle(method, arguments);
            }
            else if (method is Method.BasicNack or Method.BasicReject)
            {
                await WhenConfirmedAreRoutedAsync(method);
                _consuming.Settle(method, arguments);
            }
            else
            {
                // Messages are routed only once they are certified, and a method must see the effect of those before it.
                await _client.Tracker.WhenSettledAsync();
                await WhenConfirmedAreRoutedAsync(method);
                await OnMethodAsync(method, arguments);
            }

            return !IsClosed;
        }
        catch (AmqpException error) when (error.Code is ReplyCode.NotFound or ReplyCode.ResourceLocked
            && _client.State.IsAbandoned && Transaction is null)
        {
            // The gateway has ended this client's queues early, and that must not cost the client its later messages.
            _client.LogRefusal(error);
            return true;
        }
        catch (AmqpException error) when (error.ClosesChannel)
        {
            await _client.Tracker.TrySettleAsync();
            _client.Change(Close);
            _client.Outbox.SendClose(Number, error, _client.Current);

            // Programs ask whether a queue exists by a declaration that fails, which is no refusal.
            if (error.Code != ReplyCode.NotFound || method is not (Method.QueueDeclare or Method.ExchangeDeclare))
            {
                _client.LogRefusal(error);
            }

            return true;
        }
    }

    public void Send(FieldWriter method) => _client.Outbox.Send(Number, method);

    public void Send(Method method) => _client.Outbox.Send(Number, method);

    /// <summary>Gives back what the channel holds. The caller must hold the state's lock.</summary>
    public void Close()
    {
        if (!IsClosed)
        {
            IsClosed = true;
            _publisher.Abandon();
            Transaction?.Rollback();
            State.Close();
        }
    }

    private async Task OnMethodAsync(Method method, FieldReader arguments)
    {
        switch (method)
        {
            case Method.ChannelOpen:
                throw new AmqpException(ReplyCode.ChannelError, "second 'channel.open' seen");
            case Method.ChannelClose:
                _client.Change(Close);
                Send(Method.ChannelCloseOk);
                break;
            case Method.ChannelFlow:
                Send(arguments.Bits()[0]
                    ? Outbox.Begin(Method.ChannelFlowOk).Flag(true)
                    : throw new AmqpException(ReplyCode.NotImplemented, "active=false"));
                break;
            case Method.AccessRequest:
                Send(Outbox.Begin(Method.AccessRequestOk).U16(1));
                break;
            case >= Method.ExchangeDeclare and <= Method.QueueUnbind:
                await _declaring.OnMethodAsync(method, arguments);
                break;
            case Method.BasicGet:
                await _consuming.GetAsync(arguments);
                break;
            case >= Method.BasicQos and <= Method.BasicNack:
                _client.Change(() => _consuming.OnMethod(method, arguments));
                break;
            case Method.ConfirmSelect:
                _publisher.Confirms = Transaction is null
                    ? true
                    : throw AmqpException.Precondition("cannot switch from tx to confirm mode");
                if (!arguments.Bits()[0])
                {
                    Send(Method.ConfirmSelectOk);
                }

                break;
            case Method.TxSelect:
                Transaction ??= _publisher.Confirms
                    ? throw AmqpException.Precondition("cannot switch from confirm to tx mode")
                    : new(_client, State);
                Send(Method.TxSelectOk);
                break;
            case Method.TxCommit:
                await RequireTransaction().CommitAsync(_publisher);
                Send(Method.TxCommitOk);
                break;
            case Method.TxRollback:
                _client.Change(RequireTransaction().Rollback);
                Send(Method.TxRollbackOk);
                break;
            default:
                throw AmqpException.Unexpected(method);
        }
    }

    private Task WhenConfirmedAreRoutedAsync(Method method)
    {
        bool changesRoutes = method is > Method.ExchangeDeclare and <= Method.QueueUnbind and not Method.QueueDeclare;
        return _client.Feed.EarlyConfirms.WhenRoutedAsync(isShort: !changesRoutes, _client.Ended);
    }

    private Transaction RequireTransaction() => Transaction ?? throw AmqpException.Precondition("channel is not transactional");
}
