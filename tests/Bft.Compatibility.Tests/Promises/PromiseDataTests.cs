using System.Text.Json;
using Bft.Client;
using Bft.Configuration;

namespace Bft.Compatibility.Tests;

/// <summary>Today's code opens a cluster with append-only topics, an order, holds, mail and a standby's state.</summary>
public sealed class PromiseDataTests
{
    private const string Name = "promises";

    /// <summary>A receipt's version follows its length.</summary>
    private const int VersionOffset = 4;

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task The_journals_have_positions_of_consumers_both_in_a_checkpoint_and_after_it(string release)
    {
        await using ProcessCluster cluster = Restore(release);

        Assert.All(ClusterFolder.Witnesses.Select(cluster.Folder.WitnessData).Select(JournalSummary.Of), journal =>
        {
            Assert.NotEmpty(journal.HeadsOf(JournalSummary.ConsumerPosition, inCheckpoint: true));
            Assert.NotEmpty(journal.HeadsOf(JournalSummary.ConsumerPosition, inCheckpoint: false));
        });
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task A_receipt_with_a_timestamp_and_an_export_with_heads_are_valid(string release)
    {
        await using ProcessCluster cluster = Restore(release);

        (_, JsonElement[] stamped) = await cluster.VerifyAsync("ledger.receipt");
        (JsonElement export, JsonElement[] all) = await cluster.VerifyAsync("ledger.export --require-heads --allow-partial");

        Assert.Equal(3, (await File.ReadAllBytesAsync(cluster.Folder.PathOf("ledger.receipt")))[VersionOffset]);
        Assert.Equal("second", Assert.Single(stamped).Text("payload"));
        Assert.Equal(["first", "second"], all.Select(message => message.Text("payload")));
        Assert.True(export.GetProperty("appendOnly").GetBoolean());

        // The heads of that release say nothing about an order.
        Assert.Equal("[\"no-order\"]", export.GetProperty("reasons").GetRawText());
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task A_receipt_and_an_export_prove_positions_across_a_handover(string release)
    {
        await using ProcessCluster cluster = Restore(release);

        (_, JsonElement[] placed) = await cluster.VerifyAsync("bid.receipt --directory directory.export");
        (JsonElement export, JsonElement[] all) =
            await cluster.VerifyAsync("bids.export --require-heads --directory directory.export --allow-partial");

        Assert.Equal(4, (await File.ReadAllBytesAsync(cluster.Folder.PathOf("bid.receipt")))[VersionOffset]);
        Assert.Equal(Bids(3, 4), placed.Select(WithPosition));
        Assert.Equal(Bids(0, 4), all.Select(WithPosition));
        Assert.Equal(1, export.GetProperty("orders")[0].GetProperty("replacements").GetInt32());

        // That release left out the empty cut with which the second orderer began.
        Assert.Equal("[\"other-orders\",\"former-orderers\"]", export.GetProperty("reasons").GetRawText());
    }

    /// <summary>The parts share one cluster. Those that wait at the same time use different topics and keys.</summary>
    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), Name, MemberType = typeof(Fixture))]
    public async Task The_witnesses_orderers_workers_and_gateways_keep_their_data_and_go_on(string release)
    {
        await using ProcessCluster cluster = Restore(release);
        await cluster.StartWitnessesAsync();

        await Task.WhenAll(AssertStandbyNeedsNoDiskAsync(cluster), AssertMailIsKeptAsync(cluster), AssertClientsGoOnAsync(cluster));

        Assert.All(
            await cluster.Folder.WhenServingAsync(cluster.Timeout),
            status => Assert.Equal((0, 0, 0), (status.EvidenceCount, status.DamagedCount, status.RepairedCount)));
    }

    private static ProcessCluster Restore(string release)
    {
        ProcessCluster cluster = new Fixture(release).Restore(Name);
        foreach (string key in new[] { "admin", "alice", "bob", "broker", "orderer2" })
        {
            FixtureKeys.WriteClient(cluster.Folder, key);
        }

        return cluster;
    }

    private static IEnumerable<string> Bids(int first, int end) =>
        Enumerable.Range(first, end - first).Select(number => $"{number}:0 bid-{number}");

    private static string WithPosition(JsonElement message) => $"{message.Text("orderPosition")} {message.Text("payload")}";

    private static async Task AssertClientsGoOnAsync(ProcessCluster cluster)
    {
        await HoldChecks.AssertEachGroupHoldsItsJobsAsync(cluster);
        await HoldChecks.AssertCopiedJobsComeAsync(cluster);
        await AssertPromisesHoldAsync(cluster);
        await AssertOrderGoesOnAsync(cluster);
        await AssertInboxOfGatewayGoesOnAsync(cluster);

        // This comes last, so that retention has had its chance.
        await AssertFormerAdminsRetentionHoldsAsync(cluster);
    }

    private static async Task AssertPromisesHoldAsync(ProcessCluster cluster)
    {
        foreach (string topic in new[] { "acme/ledger", "acme/decade" })
        {
            await cluster.RunAsAsync("admin", $"topic purge {topic} --yes", exitCode: 10);
            await cluster.RunAsAsync("alice", $"publish {topic} third");
            await cluster.RunAsAsync("alice", $"export {topic} --out today.export");

            // The heads are today's witnesses' own word that they know the promise.
            (JsonElement export, JsonElement[] all) = await cluster.VerifyAsync("today.export --require-heads");
            Assert.True(export.GetProperty("appendOnly").GetBoolean());
            Assert.Equal(["first", "second", "third"], all.Select(message => message.Text("payload")));
        }
    }

    /// <summary>The orderer was killed before the last bid, and Bob's cursor has read three.</summary>
    private static async Task AssertOrderGoesOnAsync(ProcessCluster cluster)
    {
        Assert.NotEmpty(Directory.GetFiles(cluster.Folder.PathOf("clients/orderer2/orders"), "*.journal", SearchOption.AllDirectories));
        cluster.Start(Programs.Bft, ["order", "run", "--identity", "orderer2", "--stop-with-input"]);

        string[] rest = await cluster.RunAsAsync("bob", "subscribe acme/bids --ordered --cursor books --count 2");
        await cluster.RunAsAsync("alice", "publish acme/bids bid-5 --ordered");
        string[] all = await cluster.RunAsAsync("alice", "subscribe acme/bids --ordered --count 6");

        Assert.Equal(Bids(3, 5), rest.Events("message").Select(WithPosition));
        Assert.Equal(Bids(0, 6), all.Events("message").Select(WithPosition));

        // O12: the witnesses have found the order in the directory again, so their heads state it.
        await cluster.RunAsAsync("alice", "export acme/bids --out ordered.export");
        (JsonElement export, _) = await cluster.VerifyAsync("ordered.export");
        Assert.True(export.GetProperty("whole").GetBoolean());
    }

    private static async Task AssertFormerAdminsRetentionHoldsAsync(ProcessCluster cluster)
    {
        await using BftClient admin = cluster.Folder.Connect("admin");
        await admin.Directory.ChangeAsync(
            edit => edit.SetTopic(new DirectoryTopic("acme/brief/kept", ["alice"], ["alice"])), cluster.Timeout);

        Assert.Equal(["kept"], await cluster.ReadAsAsync("alice", "subscribe acme/brief/kept --until-end"));
    }

    private static async Task AssertMailIsKeptAsync(ProcessCluster cluster)
    {
        FixtureKeys.WriteEncryptionKey(cluster.Folder, 1);

        Assert.Equal(["unread", "encrypted"], await cluster.ReadAsAsync("client", "inbox --until-end"));
    }

    /// <summary>This gateway has never run with --standby, so the release left its progress in the state file.</summary>
    private static async Task AssertInboxOfGatewayGoesOnAsync(ProcessCluster cluster)
    {
        await using GatewayProcess gateway = await AmqpGateway.StartAsync(Programs.Bft, cluster.Folder, "bob", cluster.Timeout);

        Assert.Equal("unread", await gateway.TakeMailAsync());
    }

    private static async Task AssertStandbyNeedsNoDiskAsync(ProcessCluster cluster)
    {
        Directory.Delete(cluster.Folder.PathOf("clients/broker"), recursive: true);
        FixtureKeys.WriteClient(cluster.Folder, "broker");
        await using GatewayProcess gateway =
            await AmqpGateway.StartAsync(Programs.Bft, cluster.Folder, "broker", cluster.Timeout, "--standby");

        await MessagingDataTests.AssertGatewayStateIsKeptAsync(cluster, gateway);
        await AmqpChecks.AssertKeptAsync(gateway, hasCrashed: false, cluster.Timeout);
        Assert.Equal("unread", await gateway.TakeMailAsync());
    }
}
