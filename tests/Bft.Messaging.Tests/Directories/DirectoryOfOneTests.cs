using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

/// <summary>One organisation owns everything, and the clients are in cluster.yaml.</summary>
public sealed class DirectoryOfOneTests : ClusterTest
{
    protected override TestClusterOptions Options => new() { Organisations = ["default"] };

    [Fact]
    public async Task A_group_needs_no_setup_and_a_retry_outlasts_a_purge_of_the_dead_letters()
    {
        (MessageBus alice, BftClient admin) = (Cluster.CreateBus("alice"), Cluster.Connect("admin@default"));
        GroupAdmin mill = new(alice, "mill");
        await alice.PublishEncryptionKeyAsync(false, Limit);
        await alice.PublishAsync("jobs", Text("job"), new() { EncryptTo = ["alice"] }, Limit);
        await alice.ConsumeAsync("jobs", (job, _) => job.TermAsync("broken"), new() { Group = "mill", StopAfter = 1 }, Limit);
        Assert.Single((await mill.RetryAllDeadLettersAsync(null, Limit)).Handled);

        await admin.Directory.ChangeAsync(edit => edit.PurgeTopic("dead/mill"), Limit);

        Assert.Empty((await alice.Client.GetHeadAsync(new Topic("dead/mill"), Limit)).Positions);
        await using Consumer consumer = await alice.OpenConsumerAsync("jobs", new() { Group = "mill" });
        Assert.Equal("job", (await consumer.FetchAsync(1, Limit))[0].GetText());
    }
}
