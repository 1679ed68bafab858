using Bft.Bench.Peers;
using Bft.Bench.Tests.Peers;
using RabbitMQ.Client;

namespace Bft.Bench.Tests.Queues;

/// <summary>Plays the same seeded scripts on a real quorum queue and on a consumer group, and compares each job's history.</summary>
[Trait("Category", "Long")]
public sealed class RabbitComparisonTests(ITestOutputHelper output)
{
    [PeerFact("rabbitmq-server")]
    public async Task Jobs_run_as_often_and_with_the_same_marks_as_in_a_quorum_queue()
    {
        int first = int.Parse(Environment.GetEnvironmentVariable("BFT_QUEUE_SEED") ?? "1", provider: null);
        int[] seeds = [.. Enumerable.Range(first, 3)];
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(10));
        await using RabbitNodes nodes = await RabbitNodes.StartAsync(deadline.Token, ScriptedRabbitQueue.Settings);
        await using IConnection connection = await RabbitNodes.FactoryFor(nodes.Port).CreateConnectionAsync(deadline.Token);
        TestClusterOptions options = new() { Clients = ScriptedBftQueue.Clients, Groups = [.. seeds.Select(seed => $"seed-{seed}")] };
        await using BftTestCluster cluster = await BftTestCluster.StartAsync(options, deadline.Token);

        // The scripts mostly wait for timeouts, so they run side by side.
        string[][] differences = await Task.WhenAll(seeds.Select(async seed => await CompareAsync(
            seed,
            await ScriptedRabbitQueue.DeclareAsync(nodes, connection, $"seed-{seed}", deadline.Token),
            new ScriptedBftQueue(cluster, $"seed-{seed}"))));

        Assert.True(differences.All(each => each.Length == 0), string.Join('\n', differences.SelectMany(each => each)));
    }

    /// <summary>Returns the histories that the manual allows Bft where RabbitMQ has this one.</summary>
    private static string[] Allowed(Scene scene, ScriptedJob job, string inRabbit) => (scene.Name, inRabbit) switch
    {
        // A clean stop never makes a dead letter.
        (WorkerScript.StopInLastDelivery, "1 2* 3* dead") => ["1 2* 3* 4*"],

        // A worker claims jobs ahead while they are quick, and a crash counts those as delivered.
        (WorkerScript.AllKilled, "1") when job.IsBacklog => ["1", "2*"],
        _ => [inRabbit],
    };

    private async Task<string[]> CompareAsync(int seed, IScriptedQueue rabbitQueue, IScriptedQueue bftQueue)
    {
        Scene[] scenes = new WorkerScript(seed).Scenes();
        await using ScriptRun rabbit = new(rabbitQueue), bft = new(bftQueue);
        try
        {
            await Task.WhenAll(rabbit.PlayAsync(scenes), bft.PlayAsync(scenes));
        }
        finally
        {
            output.WriteLine($"Seed {seed} on RabbitMQ:\n{rabbit.Log}\n\nSeed {seed} on Bft:\n{bft.Log}\n");
        }

        return
        [
            .. scenes.SelectMany(scene => scene.Jobs
                .Where(job => !Allowed(scene, job, rabbit.HistoryOf(job)).Contains(bft.HistoryOf(job)))
                .Select(job => $"Seed {seed}, {scene.Name}, {job}: RabbitMQ '{rabbit.HistoryOf(job)}', Bft '{bft.HistoryOf(job)}'")),
        ];
    }
}
