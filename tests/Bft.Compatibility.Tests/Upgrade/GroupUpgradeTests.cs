using System.Collections.Concurrent;
using System.Text.Json;

namespace Bft.Compatibility.Tests;

/// <summary>Today's <c>bft consume</c> takes over the work of the last release's program.</summary>
[Trait("Category", "Long")]
public sealed class GroupUpgradeTests(ITestOutputHelper output)
{
    [ReleasedBuildTheory]
    [InlineData("TERM", "KILL", "TERM")]
    [InlineData("KILL", "TERM", "KILL")]
    public async Task Three_members_are_upgraded_one_at_a_time_under_load_and_lose_no_job(string first, string second, string third)
    {
        string released = await ReleasedBuild.Last.ProgramAsync();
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

    private static async Task<ProcessCluster> StartClusterAsync()
    {
        ProcessCluster cluster = new(TimeSpan.FromMinutes(5));
        await cluster.InitAsync(await ReleasedBuild.Last.ProgramAsync(), "client", "worker-0", "worker-1", "worker-2");
        await cluster.StartWitnessesAsync();
        return cluster;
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
