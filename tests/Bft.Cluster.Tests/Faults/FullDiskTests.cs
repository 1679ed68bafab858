using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Crypto;
using Bft.Protocol.Bodies;

namespace Bft.Cluster.Tests.Faults;

/// <summary>A data folder on a file system that is too small, until it is made larger.</summary>
public sealed class FullDiskTests : IAsyncLifetime
{
    private const int Full = 3;
    private ProcessCluster _cluster = null!;

    public async ValueTask InitializeAsync() => _cluster = await ProcessCluster.MadeAsync();

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    [MountFact]
    [Trait("Category", "Long")]
    public async Task S5_a_full_witness_stays_up_starts_on_a_disk_that_others_have_filled_and_catches_up_when_there_is_room()
    {
        SmallDisk disk = _cluster.PutOnSmallDisk(Full, "72m");
        await _cluster.StartAsync();
        AckBook book = new(_cluster.File.Committee);
        await using AckTap honest = new(_cluster, "publisher", book);
        await using AckTap forged = new(_cluster, "twin", book);
        using Ed25519Signer signer = _cluster.SignerOf("twin");
        Twin twin = new(_cluster, forged, signer);
        await forged.OpenAsync(0, 1, 2, 3);
        await twin.OfferAsync(5, Random.Shared);
        await using BftClient client = _cluster.Connect("publisher");
        await using Publisher publisher = await client.OpenPublisherAsync(ProcessCluster.NewTopic(), cancellationToken: ProcessCluster.Deadline);
        for (int megabytes = 0; megabytes < 100; megabytes++)
        {
            await publisher.SendAsync(new Message(new byte[512 * 1024]), ProcessCluster.Deadline);
            await publisher.SendAsync(new Message(new byte[512 * 1024]), ProcessCluster.Deadline);
        }

        await publisher.FlushAsync(ProcessCluster.Deadline);
        await _cluster[Full].SaysAsync("error[510]");
        await _cluster.AssertServesAsync(0);

        await _cluster.KillAsync(Full);
        disk.Fill();
        await _cluster.StartAsync();
        await _cluster[Full].SaysAsync($"witness {Full} Start-up check passed");

        disk.Resize("400m");
        await _cluster[Full].SaysAsync("The disk has room for");
        await forged.OpenAsync(Full);
        await twin.OfferOtherAsync();
        await Levels.ReachedAsync(_cluster);
        await _cluster.AssertServesAsync(Full);
        book.AssertNoDoubles();
    }
}
