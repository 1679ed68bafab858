using System.Text;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Compatibility.Tests;

/// <summary>Writes topics that keep their messages until the named groups are done with them.</summary>
internal static class HoldData
{
    /// <summary>Of five parcels, the packers have finished four and the audit two. The witnesses have deleted those two.</summary>
    public static async Task HoldForTwoGroupsAsync(ReleasedCluster cluster)
    {
        await cluster.RunAsAsync("admin", "group add packers --members alice");
        await cluster.RunAsAsync("admin", "group add audit --members alice");
        await cluster.RunAsAsync("admin", "topic add acme/parcels --publish alice --read alice --until-done packers,audit");
        for (int number = 0; number < 5; number++)
        {
            await cluster.RunAsAsync("alice", $"publish acme/parcels parcel-{number}");
        }

        await cluster.RunAsAsync("alice", "consume acme/parcels --group packers --count 4");
        await cluster.RunAsAsync("alice", "consume acme/parcels --group audit --count 2");
        await using BftClient client = cluster.Folder.Connect("alice");
        await WhenAtMostStoredAsync(cluster, client, "acme/parcels", 3);
    }

    /// <summary>Leaves a dead, a delayed and an open job, which exist only as the group's copies.</summary>
    public static async Task CopyJobsAsync(ReleasedCluster cluster)
    {
        const int Fillers = 12;
        await cluster.RunAsAsync("admin", "group add crew --members alice,bob");
        await cluster.RunAsAsync(
            "admin", $"topic add {Acme.Jobs} --publish alice --read alice,bob --retain-bytes 100KB --until-done crew");
        await using BftClient client = cluster.Folder.Connect("alice");
        await using MessageBus bus = client.CreateBus();
        await PublishAsync("dead", null);
        await PublishAsync("distant", TimeSpan.FromDays(1000 * 365));
        await PublishAsync("open", null);

        ConsumeOptions options = new() { Group = Acme.Group, AckWait = Timeout.InfiniteTimeSpan };
        await using Consumer consumer = await bus.OpenConsumerAsync(Acme.Jobs, options);
        await (await consumer.FetchAsync(1, cluster.Timeout))[0].TermAsync("broken");
        await consumer.FetchAsync(1, cluster.Timeout);
        for (int number = 0; number < Fillers; number++)
        {
            await PublishAsync(new string('.', 15_000), null);
            await (await consumer.FetchAsync(1, cluster.Timeout))[0].AckAsync(cluster.Timeout);
        }

        await WhenAtMostStoredAsync(cluster, client, Acme.Jobs, Fillers);

        async Task PublishAsync(string text, TimeSpan? delay) => await bus.PublishAsync(
            Acme.Jobs, new Message(Encoding.UTF8.GetBytes(text)), new() { DeliverAfter = delay }, cluster.Timeout);
    }

    private static Task WhenAtMostStoredAsync(ReleasedCluster cluster, BftClient client, string topic, int messages) =>
        cluster.UntilAsync(async () =>
            (await client.GetStreamsAsync(new Topic(topic), null, cluster.Timeout)).Sum(stream => stream.Messages) <= messages);
}
