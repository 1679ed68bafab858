using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Bft.Client;
using Bft.Messaging;

namespace Bft.Cluster.Tests.Queues;

/// <summary>Four processes of <c>bft consume</c> have a backlog of short jobs, and some that outlast an election.</summary>
[Trait("Category", "Long")]
public sealed class LeaderFailoverTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const int Backlog = 200;
    private const int LongEvery = 150;

    private static readonly string[] Names = ["w0", "w1", "w2", "w3"];
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(10);

    private readonly ProcessCluster _cluster = new(TimeSpan.FromMinutes(20));
    private readonly Dictionary<string, Hired> _present = [];
    private readonly List<Hired> _all = [];
    private readonly ConcurrentDictionary<string, bool> _acked = [];
    private int _published;
    private volatile bool _stops;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Q8_work_goes_on_after_the_leader_is_killed_or_frozen_and_only_its_own_jobs_come_again()
    {
        await StartAsync();
        await using BftClient client = _cluster.Folder.Connect();
        await using MessageBus bus = client.CreateBus();
        GroupAdmin mill = new(bus, "mill");
        Task load = _cluster.Watch(PublishAsync(client));

        for (int round = 0; round < TestRun.Size(4, 30); round++)
        {
            string name = await LeaderAsync(mill);
            Hired leader = _present[name];
            bool freezes = round % 2 == 1;
            leader.OnFailing();
            await (freezes ? leader.Process.FreezeAsync() : leader.Process.KillAsync());
            TimeSpan pause = await PauseAsync();
            output.WriteLine($"{(freezes ? "Frozen" : "Killed")}: work went on after {pause.TotalSeconds:0.0} s.");
            Assert.InRange(pause, TimeSpan.Zero, PauseMax);
            if (freezes)
            {
                // The old leader wakes while its successor works, and is then replaced like the others.
                await leader.Process.ThawAsync();
                await GoOnAsync();
                leader.OnFailing();
                await leader.Process.KillAsync();
            }

            Hire(name);
        }

        _stops = true;
        await load;
        await StatusAsync(mill, status => status.Open == 0);

        ILookup<int, Run> runs = _all.SelectMany(worker => worker.Runs()).ToLookup(run => run.Job);
        Assert.Equal(Enumerable.Range(0, _published), runs.Select(job => job.Key).Order());
        foreach (Run[] job in runs.Select(job => job.OrderBy(run => run.Second).ToArray()))
        {
            foreach ((Run earlier, Run later) in job.Zip(job.Skip(1)))
            {
                Assert.True(later.IsMarked, $"The job {later.Job} came again without a mark.");
                Assert.True(earlier.Worker.HasFailedIn(earlier.Second - 1, later.Second), $"The job {later.Job} was taken from a live worker.");
            }
        }

        output.WriteLine($"{_published} jobs, of which {runs.Count(job => job.Count() > 1)} came again.");
    }

    private async Task StartAsync()
    {
        await _cluster.InitAsync(Programs.Bft, ["client", .. Names]);
        string policy = $"\ntopics:\n  group/mill: {{publish: [{string.Join(", ", Names)}], read: ['*'], retainBytes: 4MB}}\n";
        string yaml = await File.ReadAllTextAsync(_cluster.ClusterPath);
        await File.WriteAllTextAsync(_cluster.ClusterPath, yaml.Replace("\ntopics:\n", policy, StringComparison.Ordinal));
        await _cluster.StartWitnessesAsync();
        foreach (string name in Names)
        {
            Hire(name);
        }
    }

    private void Hire(string name)
    {
        string log = _cluster.Folder.PathOf($"worker{_all.Count}.log");
        File.WriteAllText(log, "");
        string command = $"read job seconds; echo $job $BFT_REDELIVERY $(date +%s) >>'{log}'; exec sleep $seconds";
        ChildProcess process = _cluster.Start(
            Programs.Bft, ["consume", "jobs", "--group", "mill", "--identity", name, "--concurrency", "6", "--json", "--exec", command], OnEvent);
        _present[name] = new Hired(process, log);
        _all.Add(_present[name]);
    }

    private void OnEvent(string line)
    {
        using JsonDocument parsed = JsonDocument.Parse(line);
        JsonElement job = parsed.RootElement;
        _acked[$"{job.GetProperty("sequence")}:{job.GetProperty("position")}"] = true;
    }

    private async Task PublishAsync(BftClient client)
    {
        await using Publisher publisher = await client.OpenPublisherAsync("jobs", cancellationToken: _cluster.Timeout);
        while (!_stops)
        {
            if (_published - _acked.Count >= Backlog)
            {
                await Task.Delay(20, _cluster.Timeout);
                continue;
            }

            await publisher.PublishAsync($"{_published} {(_published % LongEvery == 0 ? "15" : "0.3")}\n", _cluster.Timeout);
            _published++;
        }
    }

    /// <summary>Waits until all workers have a session and have begun jobs.</summary>
    private async Task<string> LeaderAsync(GroupAdmin mill)
    {
        await _cluster.UntilAsync("all work", () => _present.Values.All(worker => worker.Begun > 0), _present.Values.Select(one => one.Process));
        await GoOnAsync();
        GroupTopicStatus status = await StatusAsync(mill, seen => seen.Members.Count >= Names.Length);
        return status.Members[0].Name!;
    }

    /// <summary>Returns how long it takes until jobs begin again. Those that were on their way may begin in the first second.</summary>
    private async Task<TimeSpan> PauseAsync()
    {
        long begun = Stopwatch.GetTimestamp();
        await Task.Delay(TimeSpan.FromSeconds(1), _cluster.Timeout);
        await GoOnAsync(jobs: 1);
        return Stopwatch.GetElapsedTime(begun);
    }

    private Task GoOnAsync(int jobs = 100)
    {
        Hired[] live = [.. _present.Values.Where(worker => !worker.HasFailed)];
        int due = live.Sum(worker => worker.Begun) + jobs;
        return _cluster.UntilAsync("jobs begin", () => live.Sum(worker => worker.Begun) >= due, live.Select(worker => worker.Process));
    }

    private async Task<GroupTopicStatus> StatusAsync(GroupAdmin mill, Predicate<GroupTopicStatus> isThere)
    {
        while (true)
        {
            GroupTopicStatus status = (await mill.GetStatusAsync("jobs", _cluster.Timeout)).Topics[0];
            if (isThere(status))
            {
                return status;
            }

            await Task.Delay(200, _cluster.Timeout);
        }
    }

    private sealed record Run(int Job, bool IsMarked, long Second, Hired Worker);

    private sealed record Hired(ChildProcess Process, string Log)
    {
        private readonly List<long> _failures = [];

        public bool HasFailed => _failures.Count > 0;

        public int Begun => File.ReadLines(Log).Count();

        public void OnFailing() => _failures.Add(DateTimeOffset.UtcNow.ToUnixTimeSeconds());

        public bool HasFailedIn(long firstSecond, long lastSecond) => _failures.Any(second => second >= firstSecond && second <= lastSecond);

        public IEnumerable<Run> Runs() => File.ReadLines(Log).Select(line => line.Split(' ')).Select(words =>
            new Run(int.Parse(words[0], CultureInfo.InvariantCulture), words[1] == "1", long.Parse(words[2], CultureInfo.InvariantCulture), this));
    }
}
