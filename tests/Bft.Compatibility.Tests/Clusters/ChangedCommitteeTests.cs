using System.Text.Json;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;
using static Bft.Compatibility.Tests.ClusterContents;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Today's code opens what a release stored after it had replaced witness 3 and rotated the key of witness 1.</summary>
public sealed class ChangedCommitteeTests
{
    private const int OrderCount = 3 * OrdersPerEpoch;

    private static readonly int[] Members = [0, 1, 2, ClusterFolder.Newcomer];

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWithClusters), MemberType = typeof(Fixture))]
    public async Task The_witnesses_serve_the_history_of_all_epochs_and_the_stream_continues(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore("changed");
        Assert.All(Members, index => Assert.True(JournalSummary.Of(cluster.Folder.WitnessData(index)) is { StartsAtCheckpoint: true, HasChain: true }));
        FixtureKeys.WriteRotated(cluster.Folder, "witness.key");

        // Without the exported chain, every party depends on its own copy.
        File.Delete(cluster.Folder.PathOf("committee.bft"));
        await cluster.WhenServingAsync([.. Members.Select(index => cluster.StartWitness(Programs.Bft, index))]);
        await using BftClient client = cluster.Folder.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Orders, cancellationToken: cluster.Timeout);

        PublishedMessage next = await publisher.PublishAsync(Create(Orders, OrderCount), cluster.Timeout);

        Assert.Equal((ulong)OrderCount, next.Sequence.Value);
        foreach (int index in Members)
        {
            SubscriptionOptions options = new() { FirstServing = new WitnessIndex(index) };
            List<Received> received = await Received.ReadAsync(client, Orders, OrderCount + 1, options, cluster.Timeout);
            Assert.Equal(Describe(Orders, 0, OrderCount + 1), received.Select(order => order.Message));
        }

        StatusFrame[] statuses = await cluster.Folder.WhenServingAsync(cluster.Timeout);
        Assert.Equal(Members.Select(_ => (0L, 0L)), statuses.Select(status => ((long)status.DamagedCount, (long)status.RepairedCount)));
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWithClusters), MemberType = typeof(Fixture))]
    public async Task The_exported_chain_and_every_copy_of_it_name_the_last_committee(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore("changed");
        Committee first = ClusterFile.Load(cluster.Folder.Yaml).Committee.At(default)!;
        string[] keys = ["witness-0", FixtureKeys.Rotated, "witness-2", "witness-4"];

        string[] chains = Directory.GetFiles(cluster.Folder.Root, "committee*.bft", SearchOption.AllDirectories);

        // The operator, the client and each member have one.
        Assert.Equal(2 + Members.Length, chains.Length);
        Assert.All(chains.Select(chain => CommitteeFiles.LoadChain(chain, first)), last =>
        {
            Assert.Equal(2U, last.Epoch.Value);
            Assert.Equal(keys.Select(FixtureKeys.KeyOf), last.Members.Select(last.KeyOf));
        });
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWithClusters), MemberType = typeof(Fixture))]
    public async Task The_receipts_and_the_export_prove_all_epochs_with_cluster_yaml_alone(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore("changed");
        File.Delete(cluster.Folder.PathOf("committee.bft"));
        Directory.Delete(cluster.Folder.PathOf("clients"), recursive: true);

        foreach (string proof in new[] { "orders.receipt", "orders.export" })
        {
            string[] output = await cluster.RunAsync(Programs.Bft, ["verify", proof, "--show", "--json", "--allow-partial"]);

            JsonElement verified = Assert.Single(output.Events("verified"));
            Assert.Equal((2, OrderCount), (verified.GetProperty("epoch").GetInt32(), verified.GetProperty("messages").GetInt32()));
            Assert.Equal(
                Describe(Orders, 0, OrderCount).Select(order => order.Split('|')[0]),
                output.Events("message").Select(message => message.Text("payload")));
        }
    }
}
