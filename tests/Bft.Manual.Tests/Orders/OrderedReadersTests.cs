using System.Text;
using System.Text.Json.Nodes;
using Bft.Cli.Processes;
using Bft.Client;
using Bft.Compatibility.Tests;
using Bft.Manual.Tests.Support;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Microsoft.Data.Sqlite;

namespace Bft.Manual.Tests.Orders;

/// <summary>One reader of each kind that docs/order.md lists, and the projection of docs/service.md, on real processes that are killed.</summary>
public sealed class OrderedReadersTests : IAsyncDisposable
{
    private const string Topic = "movements";
    private const int Keys = 5;
    private const int ListedMax = 50;

    private static readonly string[] Publishers = ["p0", "p1", "p2"];
    private static readonly string[] Orderers = ["orderer0", "orderer1", "orderer2", "orderer3"];

    private readonly ProcessCluster _cluster = new(TimeSpan.FromMinutes(15));
    private readonly Dictionary<string, ChildProcess> _orderers = [];
    private readonly Dictionary<string, Received> _readers = [];
    private readonly List<ChildProcess> _lasting = []; // never killed
    private readonly CancellationTokenSource _reading = new();
    private readonly GatewayPorts[] _ports = [.. FreePorts.Take(6).Chunk(3).Select(ports => new GatewayPorts(ports[0], ports[1], ports[2]))];
    private readonly int _dashboardPort = FreePorts.Take(1)[0];
    private string[] _projection = [];
    private int _published;
    private volatile bool _stops;

    private string Database => _cluster.Folder.PathOf("stock.db");

    public async ValueTask DisposeAsync()
    {
        await _reading.CancelAsync();
        await _cluster.DisposeAsync();
        _reading.Dispose();
    }

    [ProgramFact("node", "npm")]
    [Trait("Category", "Long")]
    public async Task O13_all_readers_get_one_sequence_and_a_projection_has_each_message_once()
    {
        await BeginAsync();
        ChildProcess active = StartGateway(0);
        await active.Ready;
        _lasting.Add(StartGateway(1));
        await _lasting[0].SaysAsync("Waiting as a standby");
        MessageBus bus = _cluster.Connect("client").CreateBus();
        await using LastValueTable table = await bus.OpenTableAsync(Topic, _cluster.Timeout);
        Task reading = await StartReadersAsync(bus);
        Task load = Task.WhenAll(Publishers.Select(name => _cluster.Watch(PublishAsync(name))));

        for (int kills = 0; kills < 10; kills++)
        {
            long applied = Applied();
            ChildProcess projection = StartProjection();
            await _cluster.UntilAsync("the projection goes on", () => Applied() > applied, [projection]);
            await projection.KillAsync();
            await (kills switch
            {
                2 => _orderers[await LeaderAsync()].KillAsync(),
                4 => _cluster.KillAsync(3),
                6 => active.KillAsync(),
                _ => Task.CompletedTask,
            });
            int due = _readers["library"].Lines.Length + 10;
            await _cluster.UntilAsync("all readers go on", () => _readers.Values.All(reader => reader.Lines.Length >= due), _lasting);
        }

        _stops = true;
        await load;
        await _cluster.UntilAsync(
            "all is read",
            () => Applied() >= _published && _readers.Values.All(reader => reader.Lines.Length >= _published),
            [StartProjection(), .. _lasting]);

        string[] order = _readers["library"].Lines;
        Assert.Equal(_published, order.Select(line => line.Split(' ')[1]).Distinct().Count());
        Assert.All(_readers, reader => Assert.Equal(order, reader.Value.Lines));
        Assert.Equal(order[^ListedMax..], await ListedByDashboardAsync());
        Assert.Equal((_published, _published), (Applied(), Query("SELECT count(*) FROM stock WHERE count = 1")));
        string[] texts = [.. order.Select(line => line[(line.IndexOf(' ', StringComparison.Ordinal) + 1)..])];
        await _cluster.UntilAsync("the table has the last writes", () => texts.GroupBy(KeyOf).All(key => table.Get(key.Key)?.GetText() == key.Last()), []);
        await _reading.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading);
    }

    private static string KeyOf(string text) => $"key{text.Sum(letter => letter) % Keys}";

    private async Task BeginAsync()
    {
        _projection = await CSharpCompiler.CompileAsync(_cluster.Folder.PathOf("stock"), new Page("docs/service.md").Programs[1]);
        await _cluster.InitAsync(Programs.Bft, ["client", "terminal", "stock", "gateway", .. Publishers, .. Orderers]);
        _cluster.Read();
        await FeedReader.PrepareAsync(_cluster);
        await _cluster.StartWitnessesAsync();
        await _cluster.RunAsync(Programs.Bft, ["topic", "add", Topic, "--ordered"]);
        foreach (string name in Orderers)
        {
            _orderers[name] = _cluster.Start(Programs.Bft, ["order", "run", "--identity", name]);
        }

        await Task.WhenAll(_orderers.Values.Select(orderer => orderer.SaysAsync(" leads the term ")));
    }

    private async Task<Task> StartReadersAsync(MessageBus bus)
    {
        GatewayReaders clients = new(Topic, _ports);
        _readers["HTTP"] = clients.Http;
        _readers["MQTT"] = clients.Mqtt;
        _readers["AMQP"] = clients.Amqp;
        _readers["JavaScript"] = new Received();
        _lasting.Add(FeedReader.Start(_cluster, Topic, _ports, _readers["JavaScript"]));
        _cluster.Start(Programs.Bft, ["dashboard", "--identity", "client", "--port", $"{_dashboardPort}"]);
        Received library = _readers["library"] = new Received();
        Received messages = _readers["bus"] = new Received();
        Received command = _readers["command"] = new Received();
        ChildProcess subscriber = _cluster.Start(Programs.Bft, ["subscribe", Topic, "--identity", "terminal", "--json"], line =>
        {
            foreach (System.Text.Json.JsonElement message in new[] { line }.Events("message"))
            {
                command.Add(message.Text("orderPosition"), message.Text("payload")!);
            }
        });
        _lasting.Add(subscriber);
        Task reading = Task.WhenAll(((Task[])[clients.RunAsync(_reading.Token), SubscribeAsync(), ReadAsync()]).Select(_cluster.Watch));
        await _cluster.UntilAsync("the gateway's clients have subscribed", () => clients.AreSubscribed, []);
        return reading;

        async Task SubscribeAsync()
        {
            await using Subscription all = await bus.Client.SubscribeAsync(Topic, null, _reading.Token);
            await foreach (Delivery delivery in all.WithCancellation(_reading.Token))
            {
                library.Add(delivery.OrderPosition, delivery.GetText());
            }
        }

        async Task ReadAsync()
        {
            await foreach (ReceivedMessage message in bus.ReadAsync(Topic, null, _reading.Token))
            {
                messages.Add(message.OrderPosition, message.GetText());
            }
        }
    }

    private async Task PublishAsync(string name)
    {
        await using MessageBus bus = _cluster.Connect(name).CreateBus();
        while (!_stops)
        {
            string text = $"item{Interlocked.Increment(ref _published)} 1";
            await bus.PutAsync(Topic, KeyOf(text), new Message(Encoding.UTF8.GetBytes(text)) { Subject = name }, _cluster.Timeout);
            await Task.Delay(100);
        }
    }

    private ChildProcess StartGateway(int index) => _cluster.Start(Programs.Bft,
    [
        "gateway", "--identity", "gateway", "--standby", "--data", $"gateway{index}", "--topic", Topic, "--public", Topic, "--vhost", $"/={Topic}",
        "--http", $"127.0.0.1:{_ports[index].Http}", "--mqtt", $"127.0.0.1:{_ports[index].Mqtt}", "--amqp", $"127.0.0.1:{_ports[index].Amqp}",
    ]);

    private ChildProcess StartProjection() => _cluster.Start(CSharpCompiler.Dotnet,
    [
        .. _projection, "--urls=http://127.0.0.1:0", $"--Database={Database}", $"--Bft:ClusterFile={_cluster.ClusterPath}",
        $"--Bft:KeyFile={_cluster.KeyFileOf("stock")}",
    ]);

    private async Task<IEnumerable<string>> ListedByDashboardAsync()
    {
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        Uri route = new($"http://127.0.0.1:{_dashboardPort}/api/messages?topic={Topic}&count={ListedMax}");
        JsonArray newestFirst = JsonNode.Parse(await http.GetStringAsync(route, _cluster.Timeout))!["messages"]!.AsArray();
        return newestFirst.Select(message => $"{message!["orderPosition"]} {message["payload"]}").Reverse();
    }

    private async Task<string> LeaderAsync() =>
        (await _cluster.RunAsync(Programs.Bft, ["order", "status", Topic, "--identity", "client", "--json"])).Events("order").Single().Text("leader")!;

    private long Applied() =>
        Query("SELECT count(*) FROM sqlite_master WHERE name = 'stock'") == 0 ? 0 : Query("SELECT coalesce(sum(count), 0) FROM stock");

    private long Query(string sql)
    {
        using SqliteConnection connection = new($"Data Source={Database}");
        connection.Open();
#pragma warning disable CA2100 // The callers pass constants.
        using SqliteCommand command = new(sql, connection);
#pragma warning restore CA2100
        return (long)command.ExecuteScalar()!;
    }
}
