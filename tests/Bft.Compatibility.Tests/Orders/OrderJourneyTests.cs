using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text.Json;

namespace Bft.Compatibility.Tests;

/// <summary>An ordered topic with real processes for its witnesses, orderers, publishers and readers.</summary>
public sealed class OrderJourneyTests(ITestOutputHelper output) : IAsyncLifetime
{
    private static readonly TimeSpan SoakTime =
        TimeSpan.FromMinutes(double.Parse(Environment.GetEnvironmentVariable("BFT_SOAK_MINUTES") ?? "60", CultureInfo.InvariantCulture));

    private static readonly string[] Publishers = ["p0", "p1", "p2", "p3"];

    private readonly ProcessCluster _cluster = new(SoakTime + TimeSpan.FromMinutes(15));
    private readonly Dictionary<string, ChildProcess> _orderers = new(StringComparer.Ordinal);
    private readonly ConcurrentQueue<long> _arrivals = new();
    private volatile bool _stops;

    private Operators Operators => field ??= new Operators(_cluster);

    [Fact]
    [Trait("Category", "Long")]
    public async Task O6_all_readers_and_an_export_agree_after_kills_and_a_change_of_committee()
    {
        await BeginAsync();
        Task<int> load = _cluster.Watch(LoadAsync(TimeSpan.FromMilliseconds(200)));
        ChildProcess[] readers = [Read(), Read(), Read()];
        Read(onLine: _ => _arrivals.Enqueue(Stopwatch.GetTimestamp()));
        await MoreArriveAsync(readers);

        string leader = (await StatusAsync()).Text("leader")!;
        _arrivals.Clear();
        _arrivals.Enqueue(Stopwatch.GetTimestamp());
        await Task.WhenAll(_orderers[leader].KillAsync(), Operators.KillAsync(3));
        await MoreArriveAsync(readers);
        await Operators.ChangeAsync([0, 1, 2], [.. await Operators.CreateAsync(4), "--remove", "3"]);
        await MoreArriveAsync(readers);
        _stops = true;
        int count = await load;
        await _cluster.UntilAsync("all is read", () => readers.All(reader => reader.Output.Events("message").Count() == count), readers);

        await Operators.BftAsync("export", "bids", "--out", "bids.bft", "--identity", "client");
        string id = (await StatusAsync()).Text("order")!;
        string[] exported = OrderOf(await Operators.BftAsync("verify", "bids.bft", "--order", id, "--require-heads", "--show", "--json"));
        Assert.Equal(count, exported.Length);
        Assert.All(readers, reader => Assert.Equal(exported, OrderOf(reader.Output)));
        Assert.NotEqual(leader, (await StatusAsync()).Text("leader"));
        TimeSpan pause = _arrivals.Zip(_arrivals.Skip(1), Stopwatch.GetElapsedTime).Max();
        output.WriteLine($"The readers agree on {count} messages. The longest pause was {pause.TotalSeconds:0.0} s.");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task O8_the_orderers_stay_level_under_load_and_write_only_their_refreshes_when_idle()
    {
        await BeginAsync("--retain-age", "3m");
        Task<int> load = LoadAsync(TimeSpan.FromMilliseconds(100));
        List<(long Memory, long Disk)> quarters = [];
        for (int quarter = 0; quarter < 4; quarter++)
        {
            (long Memory, long Disk) peak = default;
            for (long began = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(began) < SoakTime / 4; await Task.Delay(2000))
            {
                if (load.IsFaulted)
                {
                    await load;
                }

                peak.Memory = Math.Max(peak.Memory, _orderers.Values.Max(MemoryOf));
                peak.Disk = Math.Max(peak.Disk, _orderers.Keys.Max(DiskOf));
            }

            quarters.Add(peak);
            output.WriteLine($"Quarter {quarter + 1}: at most {peak.Memory >> 20} MiB of memory and {peak.Disk >> 10} KiB of disk.");
        }

        _stops = true;
        int count = await load;
        await Task.Delay(TimeSpan.FromSeconds(5));
        JsonElement status = await StatusAsync();
        string[] records = ["subscribe", "$bft/order/bids", "--from", "latest", "--timeout", "130s", "--identity", "client", "--json"];
        ChildProcess idle = _cluster.Start(Programs.Bft, records);
        await Task.Delay(TimeSpan.FromSeconds(125));
        int written = idle.Output.Events("message").Count();
        output.WriteLine($"{count} messages took {status.GetProperty("cuts")} cuts. Two idle minutes added {written} records.");

        Assert.Equal(0, status.GetProperty("waitingBatches").GetInt64());
        Assert.InRange(quarters[3].Memory, 0, (quarters[2].Memory * 105 / 100) + (4 << 20));
        Assert.InRange(quarters[3].Disk, 0, quarters[2].Disk + (2 << 20));
        Assert.InRange(written, _orderers.Count, 3 * _orderers.Count); // Each repeats its record once a minute.
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    private static string[] OrderOf(string[] lines) =>
        [.. lines.Events("message").Select(one => $"{one.Text("orderPosition")} {one.Text("stream")} {one.Text("payload")}")];

    private static long MemoryOf(ChildProcess orderer)
    {
        using Process process = Process.GetProcessById(orderer.Id);
        return process.WorkingSet64;
    }

    private long DiskOf(string orderer) =>
        new DirectoryInfo(_cluster.Folder.PathOf($"clients/{orderer}")).GetFiles("*", SearchOption.AllDirectories)
            .Sum(file => file.Exists ? file.Length : 0);

    private async Task BeginAsync(params string[] retention)
    {
        string[] orderers = ["orderer0", "orderer1", "orderer2", "orderer3"];
        await _cluster.InitAsync(Programs.Bft, ["client", .. Publishers, .. orderers]);
        foreach (int index in ClusterFolder.Witnesses)
        {
            Operators.Start(index);
        }

        await _cluster.WhenServingAsync(Operators.Witnesses.Values);
        await Operators.BftAsync(["topic", "add", "bids", "--ordered", .. retention]);
        foreach (string name in orderers)
        {
            _orderers[name] = _cluster.Start(Programs.Bft, ["order", "run", "--identity", name]);
        }

        await Task.WhenAll(_orderers.Values.Select(orderer => orderer.SaysAsync(" leads the term ")));
    }

    /// <summary>Gives each publisher a line after each pause, and returns the number of lines when all are certified.</summary>
    private async Task<int> LoadAsync(TimeSpan pause)
    {
        ChildProcess[] publishers = [.. Publishers.Select(name => _cluster.Start(Programs.Bft, ["publish", "bids", "--lines", "-", "--identity", name]))];
        int count = 0;
        while (!_stops)
        {
            ChildProcess publisher = publishers[count % publishers.Length];
            if (publisher.HasExited)
            {
                Assert.Fail($"A publisher has ended: {publisher}");
            }

            await publisher.Input.WriteLineAsync($"line {count++}");
            await publisher.Input.FlushAsync();
            await Task.Delay(pause / publishers.Length);
        }

        foreach (ChildProcess publisher in publishers)
        {
            publisher.Input.Close();
            await publisher.FinishAsync(_cluster.Timeout);
        }

        return count;
    }

    private ChildProcess Read(Action<string>? onLine = null) =>
        _cluster.Start(Programs.Bft, ["subscribe", "bids", "--ordered", "--identity", "client", "--json"], onLine);

    private Task MoreArriveAsync(ChildProcess[] readers)
    {
        int due = readers.Max(reader => reader.Output.Length) + 100;
        return _cluster.UntilAsync("more messages arrive", () => readers.All(reader => reader.Output.Length >= due), readers);
    }

    private async Task<JsonElement> StatusAsync() =>
        (await Operators.BftAsync("order", "status", "bids", "--identity", "client", "--json")).Events("order").Single();
}
