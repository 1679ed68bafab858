using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>A data folder from before tiering existed starts with tiering, and its history is then served from the store.</summary>
public sealed class TieringUpgradeTests
{
    [ProgramFact("minio")]
    [Trait("Category", "Long")]
    public async Task Released_segments_move_to_the_store_and_are_read_from_there()
    {
        Fixture fixture = new("94b9a2b");
        await using ObjectStoreServer server = await ObjectStoreServer.StartedAsync();
        await using ProcessCluster cluster = fixture.Restore();
        string[] released = [.. ClusterFolder.Witnesses.SelectMany(SegmentsOf)];
        ChildProcess[] witnesses =
        [
            .. ClusterFolder.Witnesses.Select(index => cluster.StartWitness(
                Programs.Bft, index, "--tiering", server.SettingsFor($"w{index}"))),
        ];
        await cluster.WhenServingAsync(witnesses);
        await using BftClient client = cluster.Folder.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(new Topic("filler"), cancellationToken: cluster.Timeout);
        byte[] payload = System.Security.Cryptography.RandomNumberGenerator.GetBytes(16 * 1024);
        for (int count = 0; count < 6_000; count++)
        {
            await publisher.SendAsync(new Message(payload), cluster.Timeout);
        }

        await publisher.FlushAsync(cluster.Timeout);

        // Only the checkpoints that hold pages of the index stay.
        await cluster.UntilAsync("the released segments are evicted", () => !released.Any(IsLocalData), witnesses);
        int orders = fixture.Manifest.CertifiedOrders;
        List<Received> received = await Received.ReadAsync(client, Orders, orders, null, cluster.Timeout);
        Assert.Equal(Describe(Orders, 0, orders), received.Select(one => one.Message));
        Assert.All(await cluster.Folder.WhenServingAsync(cluster.Timeout), status => Assert.Equal(0, status.DamagedCount + status.RepairedCount));

        string[] SegmentsOf(int index) => Directory.GetFiles(cluster.Folder.PathOf($"witness-{index}/data"), "*.journal");
    }

    private static bool IsLocalData(string segment)
    {
        try
        {
            return File.ReadAllBytes(segment).AsSpan().IndexOf("BFTJTWIN"u8) < 0;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }
}
