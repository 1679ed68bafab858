using Bft.Client;
using Bft.Messaging;

namespace Bft.Compatibility.Tests;

/// <summary>A group continues from records of version 2. A job's text names the state in which the release left it.</summary>
internal static class JobChecks
{
    public static async Task AssertKeptAsync(ProcessCluster cluster)
    {
        await using BftClient client = cluster.Folder.Connect("alice");
        await using MessageBus bus = client.CreateBus();
        await AssertRecordsHaveVersion2Async(cluster, client);
        GroupAdmin admin = new(bus, Acme.Group);
        DeadLetter dead = Assert.Single((await admin.ListDeadLettersAsync(cancellationToken: cluster.Timeout)).Letters);
        Assert.Equal(("to be dead", 1, "alice@acme"), (dead.Reason, dead.Deliveries, dead.SenderName));
        await admin.RetryDeadLettersAsync([dead.Id], cluster.Timeout);

        List<string> deliveries = [];
        await foreach (Job job in bus.ConsumeAsync(Acme.Jobs, new() { Group = Acme.Group, StopAfter = 5 }, cluster.Timeout))
        {
            deliveries.Add($"{job.GetText()} {job.DeliveryCount}");
            await job.AckAsync(cluster.Timeout);
        }

        Assert.Equal(["dead 1", "due 1", "failed 2", "new 1", "retried 1"], deliveries.Order(StringComparer.Ordinal));

        // Only "distant" and "postponed" are left, which their sender and a worker have delayed by a thousand years.
        GroupTopicStatus status = Assert.Single((await admin.GetStatusAsync(Acme.Jobs, cluster.Timeout)).Topics);
        Assert.Equal((2, 2, 0), (status.Open, status.Delayed, status.DeadLetters));
    }

    private static async Task AssertRecordsHaveVersion2Async(ProcessCluster cluster, BftClient client)
    {
        await using Subscription records =
            await client.SubscribeAsync($"group/{Acme.Group}", new() { UntilEnd = true }, cluster.Timeout);
        List<byte> versions = await records.Select(record => record.Message.Payload.Span[0]).ToListAsync(cluster.Timeout);
        Assert.Equal(2, Assert.Single(versions.Distinct()));
    }
}
