using System.Text.Json;
using Bft.Wire.Frames;

namespace Bft.Compatibility.Tests;

/// <summary>Upgrades a released cluster of real processes to today's program while clients of both versions use it.</summary>
[Trait("Category", "Long")]
public sealed class RollingUpgradeTests(ITestOutputHelper output)
{
    [ReleasedBuildFact]
    public async Task A_cluster_is_upgraded_one_witness_at_a_time_and_loses_nothing()
    {
        (string released, string today) = (await ReleasedBuild.Last.ProgramAsync(), Programs.Bft);
        await using ProcessCluster cluster = new(TimeSpan.FromMinutes(20));
        await cluster.InitAsync(released, "client", "old", "new", "upgraded");
        ChildProcess[] witnesses = [.. ClusterFolder.Witnesses.Select(index => cluster.StartWitness(released, index))];
        await cluster.WhenServingAsync(witnesses);

        // One pair of clients stays on the release, one starts on today's program, and one is upgraded halfway.
        Load load = new(cluster, witnesses);
        load.Add("old", released);
        load.Add("new", today);
        (LoadPublisher publisher, CheckingSubscriber subscriber) = load.Add("upgraded", released);
        await load.WhenNewLinesArriveAsync();

        foreach (int index in ClusterFolder.Witnesses)
        {
            // Every second witness is killed, so today's program also recovers a journal that was not closed.
            await (index % 2 == 0 ? witnesses[index].FinishAsync(cluster.Timeout) : witnesses[index].KillAsync());

            // The quorum now needs all three other witnesses, including those that were upgraded before.
            await load.WhenNewLinesArriveAsync(stoppedWitness: index);
            witnesses[index] = cluster.StartWitness(today, index);
            await WhenCaughtUpAsync(cluster, witnesses);
            if (index == 1)
            {
                Assert.Contains("releases", await FindingsAsync(cluster));
                await publisher.FinishAsync();
                publisher.Start(today, "--compress");
                await subscriber.KillAsync();
                subscriber.Start(today);
            }

            await load.WhenNewLinesArriveAsync();
        }

        Assert.DoesNotContain("releases", await FindingsAsync(cluster));
        await load.FinishAsync();
        load.AddSubscriber("late-old", released);
        load.AddSubscriber("late-new", today);
        await load.WhenAllLinesArrivedAsync();

        // The upgraded publisher continued its journal's stream, so there is one stream for each publisher.
        Assert.All(load.Subscribers, each => Assert.Equal(load.Publishers.Count, each.StreamCount));
        Assert.All(
            await WhenCaughtUpAsync(cluster, witnesses),
            status => Assert.Equal((0, 0, 0), (status.EvidenceCount, status.DamagedCount, status.RepairedCount)));
        foreach (LoadPublisher each in load.Publishers)
        {
            Assert.Equal(each.Sent, await ProvenLinesAsync(cluster, each, released));
            Assert.Equal(each.Sent, await ProvenLinesAsync(cluster, each, today));
            output.WriteLine($"Publisher '{each.Name}': {each.Sent} lines were delivered and proven.");
        }
    }

    /// <summary>Waits until every witness serves and holds all that any of them held when this was called.</summary>
    private static async Task<StatusFrame[]> WhenCaughtUpAsync(ProcessCluster cluster, ChildProcess[] witnesses)
    {
        StatusFrame[] statuses = await cluster.WhenServingAsync(witnesses);
        StoredStream[] wanted = [.. statuses.SelectMany(StoredStream.ListedIn).Where(stream => stream.Tip is not null)];
        while (!statuses.Select(StoredStream.ListedIn).All(HoldsWanted))
        {
            await Task.Delay(200, CancellationToken.None);
            statuses = await cluster.WhenServingAsync(witnesses);
        }

        return statuses;

        bool HoldsWanted(StoredStream[] held) =>
            wanted.All(stream => held.Any(own => own.Id == stream.Id && own.Tip >= stream.Tip));
    }

    private static async Task<string?[]> FindingsAsync(ProcessCluster cluster)
    {
        await using ChildProcess doctor = new(Programs.Bft, cluster.Folder.Root, ["doctor", "--identity", "client", "--json"]);
        await doctor.EndedAsync();
        return [.. doctor.Output.Events("finding").Select(finding => finding.GetProperty("kind").GetString())];
    }

    private static async Task<int> ProvenLinesAsync(ProcessCluster cluster, LoadPublisher publisher, string program)
    {
        int lines = 0;
        foreach (string run in publisher.Runs)
        {
            string[] verify = ["verify", $"{run}.receipt", "--payload", $"{run}.txt", "--json"];
            JsonElement verified = Assert.Single((await cluster.RunAsync(program, verify)).Events("verified"));
            Assert.True(verified.GetProperty("payloadMatches").GetBoolean());
            lines += verified.GetProperty("messages").GetInt32();
        }

        return lines;
    }
}
