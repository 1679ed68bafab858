using System.Text.Json;
using Bft.Client;
using Bft.Protocol.Membership;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Today's code opens a cluster that a release has compacted and then restored from backups.</summary>
public sealed class RestoredClusterTests
{
    private const string Name = "restored";
    private const int BlockBytes = 4096;

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task The_journals_are_smaller_than_one_block_for_each_batch(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore(Name);

        Assert.All(ClusterFolder.Witnesses, index =>
        {
            long bytes = new DirectoryInfo(cluster.Folder.WitnessData(index)).GetFiles("*.journal").Sum(file => file.Length);
            Assert.InRange(bytes, 0, ClusterContents.CompactedBatches * BlockBytes);
        });
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task Proofs_from_before_and_after_the_restore_are_valid(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore(Name);

        (JsonElement export, JsonElement[] all) = await cluster.VerifyAsync("log.export --allow-partial");

        Assert.Equal("[\"no-order\"]", export.GetProperty("reasons").GetRawText()); // Heads of 0.4.0 state no order.
        Assert.Equal("[1]", export.GetProperty("restores").GetRawText());
        Assert.Equal(["kept-0", "kept-1", "after"], all.Select(message => message.Text("payload")));
        Assert.Equal("kept-1", Assert.Single((await cluster.VerifyAsync("kept.receipt")).Messages).Text("payload"));
        Assert.Equal("after", Assert.Single((await cluster.VerifyAsync("after.receipt")).Messages).Text("payload"));
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task The_witnesses_and_their_clients_keep_their_data_and_go_on(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore(Name);
        Acme.WriteKeys(cluster.Folder);
        await cluster.StartWitnessesAsync();

        await AssertEachWitnessServesCompactedBatchesAsync(cluster);
        await AssertLogGoesOnAsync(cluster);

        // The admin has repeated one of two lost changes, and the organisation has worked since.
        Assert.Contains("forgotten", string.Concat(await cluster.RunAsAsync("admin", "directory lost")), StringComparison.Ordinal);
        await cluster.RunAsAsync("bob", "publish acme/news refused", exitCode: 10);
        await cluster.RunAsAsync("alice", "publish acme/news today");
        Assert.Equal(["before", "today"], await cluster.ReadAsAsync("alice", "subscribe acme/news --until-end"));
    }

    private static async Task AssertEachWitnessServesCompactedBatchesAsync(ProcessCluster cluster)
    {
        const int Count = ClusterContents.CompactedBatches;
        await using BftClient client = cluster.Folder.Connect();
        foreach (int index in ClusterFolder.Witnesses)
        {
            SubscriptionOptions options = new() { FirstServing = new WitnessIndex(index) };
            List<Received> all = await Received.ReadAsync(client, Compacted, Count, options, cluster.Timeout);
            Assert.Equal(Describe(Compacted, 0, Count), all.Select(one => one.Message));
        }

        // A witness fetches an unreadable record from its peers, which could hide the failure from the subscriber.
        Assert.All(
            await cluster.Folder.WhenServingAsync(cluster.Timeout),
            status => Assert.Equal((0, 0), (status.DamagedCount, status.RepairedCount)));
    }

    /// <summary>Both cursors had read the lost message. Only the first has run since the restore.</summary>
    private static async Task AssertLogGoesOnAsync(ProcessCluster cluster)
    {
        await cluster.RunAsAsync("client", "publish log today");

        Assert.Equal(["kept-0", "kept-1", "after", "today"], await cluster.ReadAsAsync("client", "subscribe log --until-end"));
        Assert.Equal(["today"], await cluster.ReadAsAsync("client", "subscribe log --cursor told --until-end"));
        Assert.Equal(["after", "today"], await cluster.ReadAsAsync("client", "subscribe log --cursor untold --until-end"));
    }
}
