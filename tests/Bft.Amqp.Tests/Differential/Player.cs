namespace Bft.Amqp.Tests.Differential;

/// <summary>Plays the steps of one script against one broker, and describes what happens.</summary>
internal sealed class Player(IBroker broker, int seed) : IDisposable
{
    /// <summary>The smallest that RabbitMQ allows, so that short bodies need several frames.</summary>
    public const int FrameMax = 8192;

    /// <summary>The connection for probes. The script does not use it.</summary>
    private const int Observer = -1;

    private const int ResourceLocked = 405;

    private static int _players;

    private readonly Names _names = new($"p{Interlocked.Increment(ref _players)}s{seed}-");
    private readonly SortedDictionary<int, PlayerConnection> _connections = [];
    private readonly HashSet<(string Method, string Field, string Name)> _declared = [];
    private Step _step = null!;

    /// <summary>Sends a step, waits for its reply and its confirms, and returns what has ended.</summary>
    /// <remarks>The step of a restart returns when the broker has closed all connections.</remarks>
    public async Task<Ending> SendAsync(Step step)
    {
        _step = step;
        _connections.Values.ToList().ForEach(connection => connection.Step = step);
        if (step.Ends == Ending.Broker)
        {
            await Task.WhenAll(_connections.Values.Select(connection => connection.WaitForEndAsync()));
            return Ending.Broker;
        }

        (int index, int number) = step.Channel;
        PlayerConnection connection = await ConnectAsync(index);
        await connection.OpenChannelAsync(number);
        if (step.Ends == Ending.Socket)
        {
            await AbortAsync(connection);
            return Ending.Socket;
        }

        NoteDeclaration(step);
        Command[] commands = step.Commands[^1].HasReply ? step.Commands : [.. step.Commands, PlayerChannel.Barrier];
        await connection.SendAsync(commands.Select(command => (command.Name == "connection.close" ? 0 : number, command)));
        await (commands[^1].Name == "connection.close" ? connection.WaitForEndAsync() : connection.WaitForChannelsAsync());
        return connection.End is not null ? Ending.Connection
            : connection.Channels[number].IsClosed ? Ending.Channel
            : Ending.Nothing;
    }

    /// <summary>Makes round trips until nothing changes any more, and returns the step's outcome so far.</summary>
    public async Task<Outcome> SettleAsync(Probe probe)
    {
        using CancellationTokenSource timeout = new(ChildProcess.StepTimeout);
        List<(string Name, Command Reply)> found = [];
        string before = "";
        for (int equalRounds = 0; equalRounds < probe.Rounds;)
        {
            timeout.Token.ThrowIfCancellationRequested();
            found = await ProbeAsync(probe);
            await FlushConsumersAsync(probe);
            string now = string.Concat(found) + _connections.Values.Sum(one => one.Channels.Values.Sum(channel => channel.Count));

            // An exclusive queue is locked for the observer until the broker has noticed that its owner is gone.
            equalRounds = found.Exists(one => one.Reply.Arguments.Number("reply-code") == ResourceLocked) ? 0
                : now == before ? equalRounds + 1
                : 1;
            before = now;
        }

        return new Outcome([.. _connections.SelectMany(one => Describe(one.Key, one.Value))], found);
    }

    public void EndStep()
    {
        foreach ((int index, PlayerConnection connection) in _connections.ToList())
        {
            foreach ((int number, PlayerChannel channel) in connection.Channels.ToList())
            {
                channel.EndStep();
                if (channel.IsClosed)
                {
                    connection.Channels.Remove(number);
                }
            }

            if (connection.End is not null)
            {
                _connections.Remove(index);
            }
        }
    }

    /// <summary>Closes the connections and deletes what the script has declared, which would slow later restarts.</summary>
    public async Task CleanUpAsync()
    {
        Dispose();
        _connections.Clear();
        PlayerConnection observer = await ConnectAsync(Observer);
        await observer.AskAsync([.. _declared.Select(one => new Command(one.Method, (one.Field, one.Name)))]);
    }

    public void Dispose() => _connections.Values.ToList().ForEach(connection => connection.Dispose());

    private static Command Passive(string kind, string name) => new($"{kind}.declare", (kind, name), ("passive", true));

    /// <summary>While a broker stops, it may or may not pass messages from one closing channel to the next.</summary>
    private IEnumerable<(ChannelId, Command)> Describe(int index, PlayerConnection connection) =>
    [
        .. connection.Channels.Where(_ => _step.Ends != Ending.Broker)
            .SelectMany(channel => channel.Value.Describe().Select(command => (new ChannelId(index, channel.Key), command))),
        .. connection.End is { } end ? [(new ChannelId(index, 0), end)] : Array.Empty<(ChannelId, Command)>(),
    ];

    private void NoteDeclaration(Step step)
    {
        Command last = step.Commands[^1];
        if (last.Name is "queue.declare" or "exchange.declare" && !last.Arguments.Is("passive"))
        {
            _declared.Add(last.Name == "queue.declare"
                ? ("queue.delete", "queue", step.Queue)
                : ("exchange.delete", "exchange", last.Arguments.Text("exchange")));
            _declared.RemoveWhere(one => !one.Name.StartsWith('$'));
        }
    }

    private async Task<PlayerConnection> ConnectAsync(int index)
    {
        if (_connections.GetValueOrDefault(index) is not { End: null } connection)
        {
            RawAmqp client = await RawAmqp.OpenAsync(broker.Port, FrameMax);
            _connections[index] = connection = new(client, _names, broker is GatewayServer) { Step = _step };
        }

        return connection;
    }

    /// <summary>
    /// The broker does not say when it has noticed a lost socket. So each channel first consumes from an empty queue, whose
    /// count of consumers then shows it.
    /// </summary>
    private async Task AbortAsync(PlayerConnection connection)
    {
        const string Sentinel = "$sentinel";
        PlayerConnection observer = await ConnectAsync(Observer);
        await observer.AskAsync([new Command("queue.declare", ("queue", Sentinel))]);
        Command consume = new("basic.consume", ("queue", Sentinel), ("consumer-tag", "sentinel"));
        await connection.SendAsync(connection.Channels.Keys.Select(number => (number, consume)));
        await connection.WaitForChannelsAsync();
        connection.Abort();
        using CancellationTokenSource timeout = new(ChildProcess.StepTimeout);
        while ((await observer.AskAsync([Passive("queue", Sentinel)]))[0].Arguments.Number("consumer-count") > 0)
        {
            timeout.Token.ThrowIfCancellationRequested();
        }

        await observer.AskAsync([new Command("queue.delete", ("queue", Sentinel))]);
    }

    private async Task<List<(string Name, Command Reply)>> ProbeAsync(Probe probe)
    {
        List<(string, Command)> found = [];

        // The exchanges come last, because the deletion of a queue can delete one.
        IEnumerable<(int Asker, string Kind, string Name)> questions = probe.Queues
            .Select(queue => (queue.Owner ?? Observer, "queue", queue.Name))
            .Concat(probe.Exchanges.Select(exchange => (Observer, "exchange", exchange)));
        foreach (var group in questions.GroupBy(question => question.Asker).OrderByDescending(group => group.Key))
        {
            PlayerConnection connection = await ConnectAsync(group.Key);
            List<Command> replies = await connection.AskAsync([.. group.Select(one => Passive(one.Kind, one.Name))]);
            found.AddRange(group.Select(one => one.Name).Zip(replies));
        }

        return found;
    }

    /// <summary>Receives what the probed queues have sent to their consumers, and the direct replies.</summary>
    private async Task FlushConsumersAsync(Probe probe)
    {
        bool MaySend(string queue) => Array.Exists(probe.Queues, one => one.Name == queue)
            || (queue == World.ReplyQueue && Array.Exists(_step.Commands, command => command.HasContent));

        List<PlayerConnection> open = [.. _connections.Values.Where(connection => connection.End is null)];
        foreach (PlayerConnection connection in open.Where(one => one.Channels.Values.Any(channel => channel.Consumes(MaySend))))
        {
            await connection.SendAsync(connection.Channels
                .Where(channel => channel.Value.Consumes(MaySend)).Select(channel => (channel.Key, PlayerChannel.Barrier)));
        }

        foreach (PlayerConnection connection in open)
        {
            await connection.WaitForChannelsAsync();
        }
    }
}
