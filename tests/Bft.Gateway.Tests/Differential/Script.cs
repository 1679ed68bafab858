namespace Bft.Gateway.Tests.Differential;

internal sealed record Post(string Name, string Text, int Qos, bool IsRetained, int Padding = 0, bool HasProperties = false);

internal abstract record Step(int Client);

/// <summary>Takes over if the client is connected, whose old connection first sends its last messages.</summary>
internal sealed record Connect(int Client, bool IsClean, Post? Will, ushort Window, Post[] Last) : Step(Client);

/// <summary>Sends the last messages and closes, with or without a DISCONNECT, and without reading anything.</summary>
internal sealed record Close(int Client, bool IsPolite, Post[] Last) : Step(Client);

internal sealed record Publish(int Client, Post[] Posts) : Step(Client);

internal sealed record Subscribe(
    int Client, string Filter, int Qos, bool NoLocal, bool KeepsFlag, int RetainHandling, uint Id) : Step(Client);

internal sealed record Unsubscribe(int Client, string Filter) : Step(Client);

/// <summary>Stops or resumes reading and acknowledging.</summary>
internal sealed record Pause(int Client, bool IsPaused) : Step(Client);

internal sealed record Restart() : Step(Script.Monitor);

/// <summary>A random sequence of MQTT operations. All its names contain its seed, so that several scripts can share a server.</summary>
internal sealed class Script
{
    /// <summary>This client is always connected, and subscribes to everything.</summary>
    public const int Monitor = 0;

    /// <summary>The clients from here on have only shared subscriptions.</summary>
    public const int FirstWorker = 5;
    public const int Clients = 8;
    public const int Restarts = 2;

    private const int StepsBetweenRestarts = 30;
    private static readonly string[] Topics = ["dev-a", "dev-b", "home", "other"];
    private static readonly string[] Rests = ["", "/x", "/y", "/x/y", "/x/", "//y", "/1/2/3/4/5/6/7/8"];
    private static readonly string[] Patterns = ["/#", "/#", "/+", "/x/#", "/+/y", "/+/+", "/1/2/3/4/5/6/+/#", .. Rests];

    private readonly Random _random;
    private readonly bool[] _isOnline = new bool[Clients];
    private readonly bool[] _isPaused = new bool[Clients];
    private readonly List<string>[] _filters = [.. Enumerable.Range(0, Clients).Select(_ => new List<string>())];
    private readonly Dictionary<(int, string), (bool, bool)> _options = [];
    private int _messages;

    public Script(int seed)
    {
        (Seed, _random) = (seed, new Random(seed));
        IsV5 = [.. Enumerable.Range(0, Clients).Select(client => client is Monitor or >= FirstWorker || Chance(60))];
        IsDurable = [.. Enumerable.Range(0, Clients).Select(client => client is Monitor or >= FirstWorker || Chance(60))];
        Steps.Add(new Connect(Monitor, IsClean: true, Will: null, Window: 0, []));
        Steps.Add(new Subscribe(Monitor, $"+/{seed}/#", 1, NoLocal: false, KeepsFlag: true, 0, 0));
        for (int part = 0; part <= Restarts; part++)
        {
            if (part > 0)
            {
                Steps.AddRange([new Restart(), new Connect(Monitor, IsClean: false, Will: null, Window: 0, [])]);
                Array.Clear(_isOnline);
                Array.Clear(_isPaused);
            }

            Steps.AddRange(Enumerable.Range(0, StepsBetweenRestarts).Select(_ => Chance(20) ? WorkerStep() : ClientStep()));
        }

        // At the end, every client fetches what waits for it, and the monitor all retained messages.
        Steps.AddRange(Enumerable.Range(1, Clients - 1).Select(client => _isOnline[client]
            ? (Step)new Pause(client, IsPaused: false)
            : new Connect(client, IsClean: !IsDurable[client], Will: null, Window: 0, [])));
        Steps.Add(Steps[1]);
        Steps.Add(new Publish(Monitor, [.. Topics.Select(topic => new Post($"{topic}/{seed}", $"end of {topic}", 1, IsRetained: false))]));
    }

    public int Seed { get; }

    public bool[] IsV5 { get; }

    public bool[] IsDurable { get; }

    public List<Step> Steps { get; } = [];

    private bool Chance(int percent) => _random.Next(100) < percent;

    private T OneOf<T>(IReadOnlyList<T> choices) => choices[_random.Next(choices.Count)];

    private Step ClientStep()
    {
        int client = _random.Next(1, FirstWorker), choice = _random.Next(100);
        if (!_isOnline[client] || choice < 7)
        {
            Post[] last = _isOnline[client] ? Last(client) : [];
            (_isOnline[client], _isPaused[client]) = (true, false);
            Post will = new($"{OneOf(Topics)}/{Seed}/will{client}", $"will {++_messages}", _random.Next(1, 3), Chance(60));
            ushort window = (ushort)(IsV5[client] && Chance(30) ? _random.Next(1, 4) : 0);
            return new Connect(client, !IsDurable[client] || Chance(12), Chance(60) ? will : null, window, last);
        }

        if (choice < 19)
        {
            Close close = new(client, Chance(40), Last(client));
            (_isOnline[client], _isPaused[client]) = (false, false);
            return close;
        }

        if (_isPaused[client] ? choice < 45 : choice < 27)
        {
            return new Pause(client, _isPaused[client] = !_isPaused[client]);
        }

        if (_isPaused[client] || choice >= 62)
        {
            return new Publish(_isPaused[client] ? Monitor : client, Posts(qosMax: 2, Chance(10) ? 30 : 3));
        }

        string filter = _filters[client].Count > 0 && Chance(choice < 55 ? 20 : 85) ? OneOf(_filters[client])
            : $"{(Chance(50) ? "+" : OneOf(Topics))}/{Seed}{OneOf(Patterns)}";
        _filters[client].Add(filter);

        // Mosquitto 2.0.11 does not replace these two options when a filter is subscribed again.
        _options.TryAdd((client, filter), (Chance(25), Chance(30)));
        (bool noLocal, bool keepsFlag) = _options[(client, filter)];
        return choice >= 55 ? new Unsubscribe(client, filter)
            : IsV5[client] ? new Subscribe(client, filter, _random.Next(3), noLocal, keepsFlag, Chance(70) ? 0 : _random.Next(3), (uint)_random.Next(4))
            : new Subscribe(client, filter, _random.Next(3), NoLocal: false, KeepsFlag: false, 0, 0);
    }

    private Step WorkerStep()
    {
        int client = _random.Next(FirstWorker, Clients), choice = _random.Next(100);
        uint group = (uint)_random.Next(1, 3);
        string filter = $"$share/g{group}/{(group == 1 ? "+" : "dev-a")}/{Seed}/#";
        Step step = !_isOnline[client] ? new Connect(client, IsClean: false, Will: null, Window: 0, [])
            : choice < 20 ? new Close(client, Chance(50), [])
            : choice < 35 ? new Unsubscribe(client, filter)
            : new Subscribe(client, filter, 1, NoLocal: false, KeepsFlag: false, 0, group);
        _isOnline[client] = step is not Close;
        return step;
    }

    /// <summary>A message at QoS 2 would stay half done, because the client does not wait for the answer.</summary>
    private Post[] Last(int client) => Chance(50) ? [] : [.. Posts(qosMax: 1, 4), new($"{OneOf(Topics)}/{Seed}/will{client}", $"up {++_messages}", 0, true)];

    private Post[] Posts(int qosMax, int countMax)
    {
        // MQTT keeps the order only within one QoS.
        (int qos, int padding) = (_random.Next(qosMax + 1), qosMax == 2 && Chance(8) ? 60_000 : 0);
        return [.. Enumerable.Range(0, _random.Next(1, countMax + 1)).Select(_ => Chance(7)
            ? new Post(Name(), "", qos, IsRetained: true)
            : new Post(Name(), $"m{++_messages}", qos, Chance(30), padding, Chance(20)))];

        string Name() => $"{OneOf(Topics)}/{Seed}{OneOf(Rests)}";
    }
}
