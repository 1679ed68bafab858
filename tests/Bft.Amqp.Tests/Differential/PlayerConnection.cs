namespace Bft.Amqp.Tests.Differential;

/// <summary>One connection of a player. It has the script's channels, and one more for probes.</summary>
internal sealed class PlayerConnection(RawAmqp client, Names names, bool isGateway) : IDisposable
{
    /// <summary>Probes need a channel of their own, because they change the last declared queue and can fail.</summary>
    private const int ProbeChannel = 9;

    private readonly Queue<Command> _probeReplies = [];
    private bool _isProbeChannelOpen;

    public SortedDictionary<int, PlayerChannel> Channels { get; } = [];

    /// <summary>The command that has ended the connection.</summary>
    public Command? End { get; private set; }

    /// <summary>The step that is being played.</summary>
    public Step Step { get; set; } = null!;

    public async Task OpenChannelAsync(int number)
    {
        if (Channels.TryAdd(number, new PlayerChannel()))
        {
            await SendAsync([(number, new Command("channel.open"))]);
            await WaitForChannelsAsync();
        }
    }

    public Task SendAsync(IEnumerable<(int Channel, Command Command)> commands) => client.SendAsync(commands.Select(one =>
    {
        Command command = Channels.GetValueOrDefault(one.Channel)?.Send(Step, one.Command) ?? one.Command;
        return (one.Channel, (isGateway ? command : Differences.ForRabbit(command)).MapStrings(names.ToBroker));
    }));

    public Task WaitForChannelsAsync() => ReadUntilAsync(() => !Channels.Values.Any(channel => channel.IsWaiting));

    public Task WaitForEndAsync() => ReadUntilAsync(() => false);

    /// <summary>Sends the commands on the channel for probes, and returns the reply or the error of each.</summary>
    public async Task<List<Command>> AskAsync(IReadOnlyList<Command> commands)
    {
        List<Command> replies = [];
        while (replies.Count < commands.Count)
        {
            // The broker ignores what follows an error, so that is sent again.
            IEnumerable<Command> open = _isProbeChannelOpen ? [] : [new Command("channel.open")];
            _isProbeChannelOpen = true;
            await SendAsync(open.Concat(commands.Skip(replies.Count)).Select(command => (ProbeChannel, command)));
            await ReadUntilAsync(() => !_isProbeChannelOpen || replies.Count + _probeReplies.Count == commands.Count);
            Assert.True(End is null, $"A probe has ended with {End}.");
            replies.AddRange(_probeReplies);
            _probeReplies.Clear();
        }

        return replies;
    }

    public void Abort()
    {
        End ??= new Command("socket closed");
        Dispose();
    }

    public void Dispose() => client.Dispose();

    private async Task ReadUntilAsync(Func<bool> isDone)
    {
        while (End is null && !isDone())
        {
            if (await client.ReadAsync() is var (number, command))
            {
                names.Learn(Step, command);
                await ReceiveAsync(number, Differences.Normalize(command, isGateway).MapStrings(names.ToScript));
            }
            else
            {
                Abort();
            }
        }
    }

    private async Task ReceiveAsync(int number, Command command)
    {
        if (command.Name is "channel.close" or "connection.close")
        {
            await client.SendAsync(number, new Command($"{command.Name}-ok"));
        }

        if (number == 0)
        {
            End = command;
            Dispose();
        }
        else if (number != ProbeChannel)
        {
            Assert.True(Channels.TryGetValue(number, out PlayerChannel? channel), $"The closed channel {number} got {command}.");
            channel.Receive(Step, command);
            channel.IsClosed |= command.Name is "channel.close" or "channel.close-ok";
        }
        else if (command.Name != "channel.open-ok")
        {
            _isProbeChannelOpen &= command.Name != "channel.close";
            _probeReplies.Enqueue(command);
        }
    }
}
