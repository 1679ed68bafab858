using Bft.Client;

namespace Bft.Cluster.Tests.Queues;

[Trait("Category", "Long")]
public sealed class ReplicaTests
{
    private const int CallsMax = 8;

    [Fact]
    public async Task A_worker_that_finds_no_room_says_so_and_works_when_there_is_room()
    {
        await using ProcessCluster cluster = new(TimeSpan.FromMinutes(2));
        await cluster.InitAsync(Programs.Bft, "client", "worker");
        string policy = "\ntopics:\n  group/mill: {publish: [worker], read: ['*'], retainBytes: 4MB}\n";
        string yaml = (await File.ReadAllTextAsync(cluster.ClusterPath)).Replace("\ntopics:\n", policy, StringComparison.Ordinal);
        await File.WriteAllTextAsync(cluster.ClusterPath, $"{yaml}\nedge:\n  perKeyMax: {CallsMax}\n");
        cluster.Read();
        await cluster.StartWitnessesAsync();
        await using BftClient client = cluster.Folder.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync("jobs", cancellationToken: cluster.Timeout);
        await publisher.PublishAsync("job\n", cluster.Timeout);
        ChildProcess worker;
        await using (BftClient sameKey = cluster.Connect("worker"))
        {
            for (int call = 0; call < CallsMax; call++)
            {
                Publisher filler = await sameKey.OpenPublisherAsync(ProcessCluster.NewTopic(), cancellationToken: cluster.Timeout);
                await filler.PublishAsync("filler", cluster.Timeout);
            }

            worker = cluster.Start(Programs.Bft, ["consume", "jobs", "--group", "mill", "--identity", "worker", "--raw"]);
            await cluster.UntilAsync("the worker says that it waits", () => worker.Log.Contains("This worker waits"), [worker]);
            Assert.Empty(worker.Output);
        }

        await cluster.UntilAsync("the job runs", () => worker.Output is ["job"], [worker]);
    }
}
