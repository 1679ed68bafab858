using System.Collections.Concurrent;
using System.Text.Json;
using Xunit.Abstractions;

namespace Bft.Compatibility.Tests;

/// <summary>Today's <c>bft consume</c> takes over the work of the real program of 0.2.0.</summary>
[Trait("Category", "Long")]
public sealed class GroupUpgradeTests(ITestOutputHelper output)
{
    private const string Report = """read -r job; echo "$job $BFT_DELIVERIES $BFT_REDELIVERY" """;
    private const string Misbehave = "; case $job in running) exec sleep 600;; failed*) exit 1;; esac";

    [ReleasedBuildTheory]
    [InlineData("--group", "TERM")]
    [InlineData("--group", "KILL")]
    [InlineData("--name", "TERM")]
    [InlineData("--name", "KILL")]
    public async Task The_jobs_that_the_release_left_open_come_again_with_their_counts(string kind, string signal)
    {
        string released = await ReleasedBuild.Second.ProgramAsync();
        await using ProcessCluster cluster = await StartClusterAsync();
        string[] consume = ["consume", "jobs", kind, "mill", "--identity", "worker-0"];
        string[] misbehaving = [.. consume, "--concurrency", "4", "--retry-delay", "1h", "--ack-wait", "1h", "--exec", Report + Misbehave];
        (string[] early, string[] overtaking, string[] unread) = (Jobs("early", 10), Jobs("overtaking", 150), Jobs("unread", 10));

        await PublishAsync(cluster, [.. early, "failed-twice"]);
        await cluster.RunAsync(released, [.. misbehaving, "--count", $"{early.Length + 1}"]);
        await PublishAsync(cluster, ["running", "failed-once", .. overtaking]);
        ChildProcess old = cluster.Start(released, misbehaving);
        await cluster.UntilAsync(
            "the release has run each job",
            () => RunsOf(old).Select(run => run.Job).Distinct().Count() == overtaking.Length + 3 && old.CountOf("of a job failed") == 2,
            [old]);
        await StopAsync(old, signal);
        await PublishAsync(cluster, unread);

        ChildProcess today = cluster.Start(Programs.Bft, [.. consume, "--exec", Report]);
        string[] open = ["running", "failed-once", "failed-twice", .. unread];
        await cluster.UntilAsync("the open jobs have run", () => !open.Except(RunsOf(today).Select(run => run.Job)).Any(), [today]);

        // The worker has one handler, so it has acknowledged all other jobs when it begins this one.
        await RunOneMoreAsync(today, "last");

        // The release kept one offset for each partition, so it has forgotten the acks behind an open job.
        Dictionary<string, (int Count, bool IsMarked)> runs = RunsOf(today).ToDictionary(run => run.Job, run => (run.Count, run.IsMarked));
        output.WriteLine($"{overtaking.Count(runs.ContainsKey)} of {overtaking.Length} jobs that had overtaken an open one came again.");
        Assert.Equal([(2, true), (2, true), (3, true)], open.Take(3).Select(job => runs[job]));
        Assert.All(unread, job => Assert.Equal((1, false), runs[job]));
        Assert.All(overtaking.Where(runs.ContainsKey), job => Assert.True(runs[job].IsMarked, $"{job} came again without a mark."));
        Assert.DoesNotContain(early, runs.ContainsKey);

        // What the release left must not come back at the next start either.
        ChildProcess again = cluster.Start(Programs.Bft, [.. consume, "--exec", Report]);
        await RunOneMoreAsync(again, "new");
        Assert.Equal([("new", 1, false)], RunsOf(again).Where(run => run.Job != "last"));

        async Task RunOneMoreAsync(ChildProcess worker, string job)
        {
            await PublishAsync(cluster, [job]);
            await cluster.UntilAsync($"the job '{job}' runs", () => RunsOf(worker).Any(run => run.Job == job), [worker]);
            await StopAsync(worker, "TERM");
        }
    }

    [ReleasedBuildTheory]
    [InlineData("TERM", "KILL", "TERM")]
    [InlineData("KILL", "TERM", "KILL")]
    public async Task Three_members_are_upgraded_one_at_a_time_under_load_and_lose_no_job(string first, string second, string third)
    {
        string released = await ReleasedBuild.Second.ProgramAsync();
        await using ProcessCluster cluster = await StartClusterAsync();
        ConcurrentDictionary<string, bool> done = [];
        ConcurrentQueue<string> unmarked = [];
        int[] counts = new int[3];
        int repeats = 0;
        ChildProcess[] members = [.. Enumerable.Range(0, 3).Select(index => StartMember(released, index))];
        LoadPublisher publisher = new(cluster, "client");
        publisher.Start(released);
        await WhenEachWorksAsync();

        foreach ((int index, string signal) in new[] { first, second, third }.Index())
        {
            await StopAsync(members[index], signal);
            members[index] = StartMember(Programs.Bft, index);

            // The load goes on for some seconds after the group has caught up, so the new member meets the old ones.
            await WhenDoneAsync(publisher.Sent);
            await WhenDoneAsync(publisher.Sent + 5000);
        }

        await WhenEachWorksAsync();
        await publisher.FinishAsync();
        await WhenDoneAsync(publisher.Sent);
        await WhenNoJobIsOpenAsync(cluster);

        output.WriteLine($"All {publisher.Sent} jobs ran, and today's members repeated {repeats}.");
        Assert.Equal(publisher.Sent, done.Count);
        Assert.True(unmarked.IsEmpty, $"{unmarked.Count} jobs came again without a mark, such as {unmarked.FirstOrDefault()}");

        ChildProcess StartMember(string program, int index) => cluster.Start(
            program, ["consume", LoadPublisher.Topic, "--group", "mill", "--identity", $"worker-{index}", "--json"],
            line =>
            {
                // A kill can cut the last line short.
                if (line.EndsWith('}') && new[] { line }.Events("job").ToArray() is [JsonElement job])
                {
                    Interlocked.Increment(ref counts[index]);
                    if (!done.TryAdd(job.Text("payload")!, true) && program == Programs.Bft)
                    {
                        Interlocked.Increment(ref repeats);
                        if (!job.GetProperty("redelivery").GetBoolean())
                        {
                            unmarked.Enqueue(line);
                        }
                    }
                }
            });

        Task WhenEachWorksAsync()
        {
            int[] before = [.. counts];
            return cluster.UntilAsync("each member does jobs", () => counts.Zip(before).All(count => count.First > count.Second), members);
        }

        async Task WhenDoneAsync(int jobs)
        {
            int next = 0;
            await cluster.UntilAsync($"the first {jobs} jobs have run", IsDone, members);

            bool IsDone()
            {
                while (next < jobs && done.ContainsKey(LoadPublisher.Line("client", next)))
                {
                    next++;
                }

                return next == jobs;
            }
        }
    }

    private static string[] Jobs(string name, int count) => [.. Enumerable.Range(0, count).Select(number => $"{name}-{number}")];

    private static IEnumerable<(string Job, int Count, bool IsMarked)> RunsOf(ChildProcess worker) =>
        worker.Output.Select(line => line.Split(' ')).Select(words => (words[0], int.Parse(words[1], provider: null), words[2] == "1"));

    private static async Task<ProcessCluster> StartClusterAsync()
    {
        ProcessCluster cluster = new(TimeSpan.FromMinutes(5));
        await cluster.InitAsync(await ReleasedBuild.Second.ProgramAsync(), "client", "worker-0", "worker-1", "worker-2");
        string policy = "\ntopics:\n  group/mill: {publish: ['*'], read: ['*'], retainBytes: 4MB}\n";
        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        await File.WriteAllTextAsync(cluster.ClusterPath, yaml.Replace("\ntopics:\n", policy, StringComparison.Ordinal));
        await cluster.StartWitnessesAsync();
        return cluster;
    }

    private static async Task PublishAsync(ProcessCluster cluster, string[] jobs)
    {
        await File.WriteAllLinesAsync(cluster.Folder.PathOf("jobs.txt"), jobs);
        string[] publish = ["publish", "jobs", "--identity", "client", "--lines", "jobs.txt"];
        await cluster.RunAsync(await ReleasedBuild.Second.ProgramAsync(), publish);
    }

    private static async Task StopAsync(ChildProcess worker, string signal)
    {
        if (signal == "KILL")
        {
            await worker.KillAsync();
            return;
        }

        await worker.SignalAsync(signal);
        Assert.True(await worker.EndedAsync() == 143, $"{worker}");
    }

    private static async Task WhenNoJobIsOpenAsync(ProcessCluster cluster)
    {
        string[] lag = ["lag", LoadPublisher.Topic, "--group", "mill", "--identity", "worker-0", "--json"];
        while ((await cluster.RunAsync(Programs.Bft, lag)).Events("lag").Single().GetProperty("messages").GetInt64() > 0)
        {
            await Task.Delay(200, cluster.Timeout);
        }
    }
}
