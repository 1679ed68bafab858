using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using Bft.Client;
using Bft.Cluster.Tests.Hostile;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Cluster.Tests.Queues;

/// <summary>Runs <c>bft consume</c> on a million delayed jobs, with the group's policy from the manual.</summary>
[Trait("Category", "Long")]
public sealed class DelayedJobTests(ITestOutputHelper output)
{
    private const int Delayed = 1_000_000;
    private const long MiB = 1024 * 1024;

    private readonly ConcurrentDictionary<string, int> _runs = [];
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>Due jobs at random among the delayed ones leave many ranges of acknowledgements to remember.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(100_000)]
    public async Task A_million_delayed_jobs_take_less_than_300_MiB_and_hold_up_no_job_that_is_due(int dueAmongThem)
    {
        await using ProcessCluster cluster = new(TimeSpan.FromMinutes(15));
        await cluster.InitAsync(Programs.Bft, "client", "worker");
        string policy = "\ntopics:\n  group/mill: {publish: [worker], read: ['*'], retainBytes: 4MB}\n";
        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        await File.WriteAllTextAsync(cluster.ClusterPath, yaml.Replace("\ntopics:\n", policy, StringComparison.Ordinal));
        await cluster.StartWitnessesAsync();
        await using BftClient client = cluster.Folder.Connect();
        await using MessageBus bus = client.CreateBus();
        await using Publisher publisher = await client.OpenPublisherAsync("jobs", new() { KeepReceipts = false }, cluster.Timeout);
        await PublishAsync(publisher, dueAmongThem, cluster.Timeout);
        GroupAdmin mill = new(bus, "mill", new GroupAdminOptions { ReadBytesMax = long.MaxValue });

        ChildProcess worker = await WorkAsync("at first", dueAmongThem + 1);
        await worker.SignalAsync("TERM");
        Assert.Equal(143, await worker.EndedAsync());
        worker = await WorkAsync("after a clean stop", dueAmongThem + 2);
        await worker.KillAsync();

        // One more job becomes due while no worker runs, or soon after.
        await publisher.PublishAsync(Job("soon", DateTimeOffset.UtcNow.AddSeconds(20)), cluster.Timeout);
        await WorkAsync("after a kill", dueAmongThem + 4);

        Assert.DoesNotContain(_runs, job => job.Value > 1 || job.Key.StartsWith("delayed", StringComparison.Ordinal));

        // Starts a worker, gives it a due job behind all others, and waits until only the delayed jobs are open.
        async Task<ChildProcess> WorkAsync(string when, int done)
        {
            await publisher.PublishAsync(Job(when, due: null), cluster.Timeout);
            Note($"A worker starts {when}.");
            ChildProcess started = cluster.Start(
                Programs.Bft, ["consume", "jobs", "--group", "mill", "--identity", "worker", "--raw"], OnJob);
            await cluster.UntilAsync($"the due job runs {when}", () => _runs.ContainsKey(when), [started]);
            Note("It has run the last job.");
            await cluster.UntilAsync($"{done} jobs have run", () => _runs.Count >= done, [started]);
            while ((await mill.GetStatusAsync("jobs", cluster.Timeout)).Topics.Sum(topic => topic.Open) != Delayed)
            {
                await Task.Delay(1000, cluster.Timeout);
            }

            long peak = MemoryWatch.PeakOf(started) / MiB;
            Note($"Its progress is saved. Its peak memory is {peak} MiB.");
            Assert.True(peak < 300, $"The worker took {peak} MiB {when}.");
            return started;
        }
    }

    private static Message Job(string name, DateTimeOffset? due) =>
        new Envelope { Due = due }.Wrap(new Message(Encoding.UTF8.GetBytes($"{name,-99}\n")));

    /// <summary>Each delayed job has a time of its own, from an hour to a month ahead.</summary>
    private static async Task PublishAsync(Publisher publisher, int due, CancellationToken cancellationToken)
    {
        Random random = new(1);
        bool[] isDelayed = [.. Enumerable.Range(0, Delayed + due).Select(number => number < Delayed)];
        random.Shuffle(isDelayed);
        DateTimeOffset inAnHour = DateTimeOffset.UtcNow.AddHours(1);
        for (int number = 0; number < isDelayed.Length; number++)
        {
            Message job = isDelayed[number] ? Job($"delayed {number}", inAnHour.AddDays(30 * random.NextDouble())) : Job($"due {number}", null);
            await publisher.SendAsync(job, cancellationToken);
        }
    }

    private void OnJob(string line) => _runs.AddOrUpdate(line.TrimEnd(), 1, (_, runs) => runs + 1);

    private void Note(string sentence) => output.WriteLine($"{_clock.Elapsed.TotalSeconds:0.0} s: {sentence}");
}
