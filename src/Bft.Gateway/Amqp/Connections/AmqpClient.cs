namespace Bft.Gateway.Amqp;

/// <summary>An open connection: its user, its channels, and the frames that go to them.</summary>
/// <remarks>One task handles the frames in their order. The methods take the state's lock unless they say otherwise.</remarks>
internal sealed class AmqpClient
{
    private readonly Dictionary<ushort, AmqpChannel> _channels = []; // changes under the lock; bound: channel_max
    private readonly ushort _channelsMax;
    private readonly AmqpClients _clients;
    private readonly Access _access;
    private readonly TopicWriter _writer;
    private readonly IFencing _fencing;
    private readonly StateStore _store;
    private readonly Monitoring _monitoring;

    public AmqpClient(
        HostFeed feed, Handshake handshake, FrameInput input, Outbox outbox, Func<AmqpClient, PublishTracker> track, AmqpClients clients,
        MessageMapping mapping, Access access, TopicWriter writer, IFencing fencing, StateStore store, StateLock stateLock,
        Monitoring monitoring, CancellationToken ended)
    {
        _channelsMax = handshake.Channels;
        _clients = clients;
        _access = access;
        _writer = writer;
        _fencing = fencing;
        _store = store;
        _monitoring = monitoring;
        Feed = feed;
        Input = input;
        Mapping = mapping;
        StateLock = stateLock;
        Ended = ended;
        User = handshake.User;
        Login = handshake.Login;
        State = new(feed.Host, outbox)
        {
            TakesCancel = handshake.Has("consumer_cancel_notify"),
            UpdatesPrefetch = handshake.UpdatesPrefetch,
        };
        Tracker = track(this);
    }

    public MessageMapping Mapping { get; }

    public StateLock StateLock { get; }

    public HostFeed Feed { get; }

    public VirtualHost Host => Feed.Host;

    public ConnectionState State { get; }

    public Outbox Outbox => State.Outbox;

    public FrameInput Input { get; }

    public PublishTracker Tracker { get; }

    public User User { get; private set; }

    public string Login { get; }

    public required string Address { get; init; }

    /// <summary>Names it in the log.</summary>
    public required string Name { get; init; }

    /// <summary>Closes the connection from any thread.</summary>
    public required Action<AmqpException> End { get; init; }

    public CancellationToken Ended { get; }

    /// <summary>The method that is being handled, for the error that may end it.</summary>
    public Method Current { get; set; }

    public bool MayPublish => User.MayPublish(Feed.Topic) && _writer.MayPublish(Feed.Topic);

    public void Open()
    {
        using (StateLock.Enter())
        {
            _clients.Add(this);
            CheckRights();
        }

        Outbox.Send(0, Outbox.Begin(Method.ConnectionOpenOk).ShortText(""));
    }

    /// <summary>Returns false when the client has closed the connection.</summary>
    /// <exception cref="AmqpException">The connection must be closed.</exception>
    public async ValueTask<bool> OnFrameAsync(Frame frame)
    {
        FieldReader arguments = new(frame.Payload);
        Current = Method.None;
        Current = frame.Type == FrameType.Method ? (Method)arguments.U32() : Method.None;
        if (frame.Channel == 0)
        {
            return frame.Type == FrameType.Heartbeat || await OnConnectionMethodAsync(frame, arguments);
        }

        if (frame.Type == FrameType.Heartbeat || frame.Channel > _channelsMax)
        {
            throw frame.Type == FrameType.Heartbeat
                ? new AmqpException(ReplyCode.UnexpectedFrame, "a heartbeat must be on channel 0")
                : new AmqpException(
                    ReplyCode.NotAllowed, $"channel {frame.Channel} is above the agreed channel_max of {_channelsMax}");
        }

        if (!_channels.TryGetValue(frame.Channel, out AmqpChannel? channel))
        {
            OpenChannel(frame);
        }
        else if (!await channel.OnFrameAsync(frame, arguments))
        {
            StateLock.Locked(() => _channels.Remove(frame.Channel));
        }

        return true;
    }

    /// <summary>Does something to the virtual host, and then lets its queues deliver.</summary>
    public void Change(Action change)
    {
        using (StateLock.Enter())
        {
            try
            {
                change();
            }
            finally
            {
                Host.Pump();
            }
        }
    }

    /// <summary>Keeps x-expires from deleting queues while the gateway makes this client wait.</summary>
    public async Task WhilePendingAsync(Func<PendingRequests.Request, Task> wait)
    {
        PendingRequests.Request request = StateLock.Locked(() => Host.Pending.Begin(Host.Now));
        try
        {
            await wait(request);
        }
        finally
        {
            using (StateLock.Enter())
            {
                Host.Pending.End(request);
            }
        }
    }

    public void LogRefusal(AmqpException error) => _monitoring.OnRefused(Name, WireText.ToUnicode(error.ReplyText));

    public void LogIgnored(string queue, IEnumerable<string> arguments) =>
        _monitoring.OnIgnoredArguments(WireText.ToUnicode(queue), arguments);

    /// <summary>Hold the lock.</summary>
    public void RequestCommit() => _store.Request();

    /// <summary>Waits until the changes that have asked for a commit so far will survive the gateway.</summary>
    public Task WhenCommittedAsync() => _fencing.WhenCommittedAsync(Ended);

    /// <summary>Also waits until it is sure that no newer run has begun to serve other declarations than this one's.</summary>
    public Task WhenSafeAsync() => _fencing.WhenSafeAsync(Ended);

    /// <exception cref="AmqpException">The user may not take messages from queues, or delete anything.</exception>
    public void RequireRead(bool needsMessages = false)
    {
        if (!User.MayReadWhole(Feed.Topic.Name) || (needsMessages && !Feed.MayRead))
        {
            throw new AmqpException(
                ReplyCode.AccessRefused, $"the user or the gateway's key may not read the topic of vhost '{Host.Name}'");
        }
    }

    /// <summary>Ends the connection if its user is gone, or if it consumes without the right. Hold the lock.</summary>
    public void CheckRights()
    {
        User? present = _access.Renew(User);
        User = present ?? User with { Publish = [], Read = [] };
        bool mayStay = State.ConsumerCount > 0
            ? User.MayReadWhole(Feed.Topic.Name) && Feed.MayRead
            : User.MayRead(Feed.Topic) || User.MayPublish(Feed.Topic);
        if (!mayStay)
        {
            End(new(ReplyCode.ConnectionForced, present is null
                ? "the user was removed, or has a new password"
                : "the user or the gateway's key has lost a right that the connection uses"));
        }
    }

    /// <summary>Hold the lock.</summary>
    public void OnTick()
    {
        Tracker.OnTick();
        if (Tracker.IsBlocked && Outbox.IsClosed)
        {
            State.Abandon([.. _channels.Values.Select(channel => channel.State)]);
        }

        foreach (AmqpChannel channel in _channels.Values.Where(_ => State.ConsumerCount > 0))
        {
            // Other channels may have made room under the limit on all unacknowledged messages.
            channel.State.ResumeConsumers();
        }

        Host.Pump();
    }

    public void OnSent()
    {
        using (StateLock.Enter())
        {
            State.OnSent();
        }
    }

    /// <summary>Gives back what the client holds. It may be called twice.</summary>
    public void Close() => Change(() =>
    {
        (Outbox.IsEnding, Host.IsStopping) = (true, _clients.IsStopping);
        _channels.Values.ToList().ForEach(channel => channel.Close());
        _channels.Clear();
        State.Close();
        _clients.Remove(this);
    });

    private void OpenChannel(Frame frame)
    {
        // A client may answer a close twice when both sides have closed the channel at the same time.
        if (Current == Method.ChannelCloseOk)
        {
            return;
        }

        if (Current != Method.ChannelOpen)
        {
            throw frame.Type == FrameType.Method
                ? new AmqpException(ReplyCode.ChannelError, "expected 'channel.open'")
                : new AmqpException(ReplyCode.UnexpectedFrame, "expected a method frame");
        }

        Change(() => _channels.Add(frame.Channel, new AmqpChannel(this, frame.Channel)));
        Outbox.Send(frame.Channel, Outbox.Begin(Method.ChannelOpenOk).LongBytes([]));
    }

    private async Task<bool> OnConnectionMethodAsync(Frame frame, FieldReader arguments)
    {
        if (Current == Method.ConnectionClose)
        {
            // Many programs publish without confirms and close at once. When their close returns, the messages are safe.
            Outbox.IsEnding = true;
            await Tracker.WhenSettledAsync();
            Close();
            Outbox.Send(0, Method.ConnectionCloseOk);
            return false;
        }

        if (Current != Method.ConnectionUpdateSecret)
        {
            throw frame.Type == FrameType.Method
                ? new AmqpException(ReplyCode.ChannelError, "unexpected method on channel 0")
                : new AmqpException(ReplyCode.UnexpectedFrame, "channel 0 takes no content");
        }

        _ = await _access.AuthenticateAsync(WireText.ToUnicode(Login), arguments.LongBytes().ToArray(), Ended)
            ?? throw new AmqpException(ReplyCode.NotAllowed, "the new secret was refused");
        Outbox.Send(0, Method.ConnectionUpdateSecretOk);
        return true;
    }
}
