using Bft.Client;
using Bft.Protocol.Membership;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Today's witness opens a data folder whose oldest segments a release has moved to an object store.</summary>
public sealed class TieredDataTests
{
    [ProgramTheory("minio")]
    [MemberData(nameof(Fixture.ReleasesWithClusters), MemberType = typeof(Fixture))]
    public async Task The_witnesses_serve_the_evicted_segments_from_the_store(string release)
    {
        const int Count = ClusterContents.TieredMessages;
        await using ObjectStoreServer server = await ObjectStoreServer.StartedAsync();
        await using ProcessCluster cluster = new Fixture(release).Restore("tiered");
        using Bucket bucket = new(server);
        await bucket.UploadAsync(cluster.Folder.PathOf("bucket"), cluster.Timeout);

        await cluster.WhenServingAsync([.. ClusterFolder.Witnesses.Select(index => cluster.StartWitness(
            Programs.Bft, index, "--tiering", server.SettingsFor($"w{index}")))]);

        await using BftClient client = cluster.Folder.Connect();
        foreach (int index in ClusterFolder.Witnesses)
        {
            SubscriptionOptions options = new() { FirstServing = new WitnessIndex(index) };
            List<Received> received = await Received.ReadAsync(client, Tiered, Count, options, cluster.Timeout);
            Assert.Equal(Describe(Tiered, 0, Count), received.Select(one => one.Message));
        }

        Assert.All(await cluster.Folder.WhenServingAsync(cluster.Timeout), status => Assert.Equal(0, status.DamagedCount + status.RepairedCount));
    }

    [Theory]
    [MemberData(nameof(Fixture.ReleasesWithClusters), MemberType = typeof(Fixture))]
    public async Task A_witness_knows_of_its_evicted_segments_and_does_not_start_without_its_store(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore("tiered");
        Assert.All(
            ClusterFolder.Witnesses.SelectMany(index => Directory.GetFiles(cluster.Folder.WitnessData(index), "*.journal")),
            segment => Assert.Equal(-1, File.ReadAllBytes(segment).AsSpan().IndexOf(Create(Tiered, 0).Payload.Span)));

        ChildProcess witness = cluster.StartWitness(Programs.Bft, 0);

        await cluster.UntilAsync("the witness has ended", () => witness.HasExited, []);
        await witness.FinishAsync(cluster.Timeout, exitCode: 30);
        Assert.Contains("--tiering", witness.ToString(), StringComparison.Ordinal);
    }
}
