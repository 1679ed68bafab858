using System.Text;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Testing;

namespace Bft.Samples;

/// <summary>Bob and Carol share Alice's jobs. One job always fails and becomes a dead letter.</summary>
internal static class WorkQueue
{
    public static async Task RunAsync(BftTestCluster cluster)
    {
        using CancellationTokenSource stop = new();
        Task working = Task.WhenAll(WorkAsync(cluster, "bob", stop.Token), WorkAsync(cluster, "carol", stop.Token));

        // With a capacity of 1, each write waits until the job before it is done.
        MessageBus alice = cluster.CreateBus("alice");
        await using BoundedChannel channel = await alice.OpenChannelAsync("images", "workers", capacity: 1);
        foreach (string image in (string[])["a.png", "b.png", "c.png", "broken.png"])
        {
            await channel.WriteAsync(new Message(Encoding.UTF8.GetBytes(image)));
        }

        ReceivedMessage dead = await alice.ReadAsync("dead/workers").FirstAsync();
        Console.WriteLine($"{dead.GetText()} is a dead letter.");
        await stop.CancelAsync();
        await working.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static Task WorkAsync(BftTestCluster cluster, string name, CancellationToken stop) => cluster.CreateBus(name).ConsumeAsync(
        "images",
        (job, _) =>
        {
            Console.WriteLine($"{name} resizes {job.GetText()} (delivery {job.DeliveryCount}).");
            return job.GetText() is "broken.png" ? throw new InvalidDataException("The file is no image.") : Task.CompletedTask;
        },
        new ConsumeOptions { Group = "workers", MaxDeliver = 3, RetryDelay = TimeSpan.FromMilliseconds(100) },
        stop);
}
