using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Compatibility.Tests;

/// <summary>The topics of Generator/Promises/HoldData.cs still have what their groups are not done with.</summary>
internal static class HoldChecks
{
    public static async Task AssertEachGroupHoldsItsJobsAsync(ProcessCluster cluster)
    {
        await using BftClient client = cluster.Folder.Connect("alice");
        await using MessageBus bus = client.CreateBus();

        // No worker has run yet, so the witnesses know these positions only from their journals.
        IReadOnlyList<ConsumerHold> holds = await client.GetHoldsAsync(new Topic("acme/parcels"), cluster.Timeout);
        Assert.Equal(
            ["group/audit@acme 3", "group/packers@acme 1"],
            holds.Select(hold => $"{hold.Consumer} {hold.Messages}").Order(StringComparer.Ordinal));

        Assert.Equal(["parcel-4"], await FinishAsync(cluster, bus, "acme/parcels", "packers", 1));
        Assert.Equal(["parcel-2", "parcel-3", "parcel-4"], await FinishAsync(cluster, bus, "acme/parcels", "audit", 3));
    }

    /// <summary>The topic has deleted these jobs, and Bob has never run, so he can only get them from Alice's copies.</summary>
    public static async Task AssertCopiedJobsComeAsync(ProcessCluster cluster)
    {
        await using BftClient client = cluster.Folder.Connect("bob");
        await using MessageBus bus = client.CreateBus();
        List<Received> stored =
            await Received.ReadAsync(client, new Topic(Acme.Jobs), int.MaxValue, new() { UntilEnd = true }, cluster.Timeout);
        Assert.All(stored, filler => Assert.StartsWith("...", filler.Message, StringComparison.Ordinal));

        GroupAdmin admin = new(bus, Acme.Group);
        DeadLetter dead = Assert.Single((await admin.ListDeadLettersAsync(cancellationToken: cluster.Timeout)).Letters);
        Assert.Equal(("broken", "alice@acme"), (dead.Reason, dead.SenderName));
        string[] shown = await cluster.RunAsync(Programs.Bft, ["dead", "show", "crew", dead.Id, "--raw", "--identity", "bob"]);
        Assert.Equal(["dead"], shown);

        await admin.RetryDeadLettersAsync([dead.Id], cluster.Timeout);
        Assert.Equal(["dead", "open"], await FinishAsync(cluster, bus, Acme.Jobs, Acme.Group, 2));
        GroupTopicStatus status = Assert.Single((await admin.GetStatusAsync(Acme.Jobs, cluster.Timeout)).Topics);
        Assert.Equal((1, 0), (status.Open, status.DeadLetters));
    }

    private static async Task<IEnumerable<string>> FinishAsync(
        ProcessCluster cluster, MessageBus bus, string topic, string group, int count)
    {
        List<string> texts = [];
        await foreach (Job job in bus.ConsumeAsync(topic, new() { Group = group, StopAfter = count }, cluster.Timeout))
        {
            texts.Add(job.GetText());
            await job.AckAsync(cluster.Timeout);
        }

        return texts.Order(StringComparer.Ordinal);
    }
}
