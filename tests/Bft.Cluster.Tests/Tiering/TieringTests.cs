using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Node;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>S4 on real processes, with MinIO.</summary>
[Collection(TieredCluster.Collection)]
public sealed class TieringTests
{
    [ProgramFact("minio")]
    [Trait("Category", "Long")]
    public async Task S4_publishing_live_reading_and_starts_need_no_store_and_uploads_resume()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync(tiered: 4);
        ProcessCluster cluster = tiered.Cluster;
        await cluster.StartAsync();
        Blobs idle = new(cluster), busy = new(cluster);
        await idle.PublishAsync(2);
        await busy.PublishAsync(100);
        await Levels.ReachedAsync(cluster); // A witness that lags has a small journal without any eviction.
        await Task.WhenAll(Enumerable.Range(0, ProcessCluster.Count).Select(witness => tiered.EvictedAsync(witness)));

        // The tip of the idle stream lies in a segment that every witness has evicted.
        await tiered.Server.KillAsync();
        await cluster.KillAsync();
        await cluster.StartAsync();
        await using (BftClient client = cluster.Connect("reader"))
        {
            await using Subscription live = await client.SubscribeAsync(
                idle.Topic, new SubscriptionOptions { From = StartFrom.Latest }, ProcessCluster.Deadline);
            await using IAsyncEnumerator<Delivery> deliveries = live.GetAsyncEnumerator(ProcessCluster.Deadline);
            await idle.PublishAsync(1);
            Assert.True(await deliveries.MoveNextAsync());
        }

        await busy.PublishAsync(60);
        await cluster[0].SaysAsync("error[600]: Segments stay on the local disk");
        await cluster[0].SaysAsync("warning[602]: Uploads to the object store are behind");
        await tiered.StatusAsync(status => status.Text.Contains("object store is failing", StringComparison.Ordinal), "the status warns");
        Assert.InRange(tiered.LocalMiB(), 97, 140);

        await tiered.Server.StartAsync();
        await tiered.EvictedAsync();
        await tiered.StatusAsync(status => status is { Text: "", DamagedCount: 0, RepairedCount: 0 }, "the warning ends");
        Assert.DoesNotContain(ObjectStoreServer.SecretKey, cluster[0].Log, StringComparison.Ordinal);
        await idle.ReadAsync(0, 12);
        await busy.AssertServedByAsync(0);
    }

    [ProgramFact("minio")]
    [Trait("Category", "Long")]
    public async Task S4_readers_that_wait_for_a_frozen_store_hold_up_nobody()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync();
        ProcessCluster cluster = tiered.Cluster;
        await cluster.StartAsync();
        Blobs old = new(cluster);
        await old.PublishAsync(100);
        await Levels.ReachedAsync(cluster);
        await tiered.EvictedAsync();

        // A restart empties the cache.
        await cluster.KillAsync(0);
        await cluster.StartAsync(0);
        await cluster[0].SaysAsync("Start-up check passed");

        // Without witness 3, nothing is certified unless witness 0 acks.
        await cluster.KillAsync(3);
        Assert.Null(OutsideProgram.ErrorOf("kill", "-STOP", $"{tiered.Server.ProcessId}"));
        using RawClient raw = new(cluster, 0);
        Task[] waiting = [.. Enumerable.Range(0, 6).Select(_ => raw.FirstBodyAsync(old.Topic))];
        await cluster.AssertServesAsync(0);
        Assert.All(waiting, reader => Assert.False(reader.IsCompletedSuccessfully));

        Assert.Null(OutsideProgram.ErrorOf("kill", "-CONT", $"{tiered.Server.ProcessId}"));
        await Task.WhenAll(waiting).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await old.AssertServedByAsync(0);
    }

    [ProgramFact("minio")]
    [Trait("Category", "Long")]
    public async Task S4_a_deleted_and_a_corrupted_object_are_repaired_and_an_abandoned_upload_is_deleted()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync();
        ProcessCluster cluster = tiered.Cluster;
        await cluster.StartAsync();
        Blobs blobs = new(cluster);
        await blobs.PublishAsync(120);
        await Levels.ReachedAsync(cluster);
        await tiered.EvictedAsync();
        List<StoredObject> objects = await tiered.ObjectsAsync();
        (StoredObject corrupted, StoredObject deleted) = (objects[0], objects[2]);
        byte[] bytes = new byte[corrupted.Length];
        await tiered.Store.ReadAsync(corrupted.Key, 0, bytes);
        bytes[bytes.Length / 2] ^= 1;
        await tiered.PutAsync(corrupted.Key, bytes);
        await tiered.Store.DeleteAsync(deleted.Key);
        string abandoned = $"{deleted.Key[..deleted.Key.IndexOf('/', StringComparison.Ordinal)]}/0000000000099999.journal";
        await tiered.PutAsync(abandoned, [1, 2, 3]);

        // The reader meets the first damaged record, and goes on at another witness.
        await blobs.ReadAsync(0, 64);
        await Wait.UntilAsync(async () => await tiered.Store.FindAsync(abandoned) is null, () => "the abandoned upload is deleted");
        await Wait.PassAsync(TimeSpan.FromSeconds(1));

        // A segment may hold a single batch, so each object is worth only one repair for certain.
        await tiered.StatusAsync(status => status is { DamagedCount: 0, RepairedCount: >= 2 }, "the records are repaired");
        await cluster.KillAsync(0);
        await cluster.StartAsync(0);
        await blobs.AssertServedByAsync(0);
    }

    [ProgramFact("minio")]
    [Trait("Category", "Long")]
    public async Task S4_retention_deletes_objects_although_their_statements_are_kept()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync();
        ProcessCluster cluster = tiered.Cluster;
        await cluster.StartAsync();
        Blobs blobs = new(cluster);
        await blobs.PublishAsync(150);
        await Levels.ReachedAsync(cluster);

        // Retention keeps the last certificate's batches whole, and a burst can put many under one certificate.
        await blobs.PublishAsync(1);
        await Levels.ReachedAsync(cluster);
        await tiered.EvictedAsync();

        // Up to 72 MiB may still be on the disk alone.
        Assert.InRange((await tiered.ObjectsAsync()).Sum(stored => stored.Length) >> 20, 150 - 73, 160);

        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        await File.WriteAllTextAsync(cluster.ClusterPath, yaml.Replace("\"plain.*\":", "\"plain.*\":\n    retainBytes: 1MiB", StringComparison.Ordinal));
        await cluster[0].HangUpAsync("Reloaded ");

        List<StoredObject> left = [];
        await Wait.UntilAsync(
            async () => (left = await tiered.ObjectsAsync()).Sum(stored => stored.Length) < 32 << 20,
            () => $"objects are deleted, but these are left: {string.Join(", ", left)}. {cluster[0].Log}");
        Assert.DoesNotContain("error[", cluster[0].Log, StringComparison.Ordinal);
    }

    [ProgramFact("minio")]
    [Trait("Category", "Long")]
    public async Task A_reload_applies_a_smaller_localBytes()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync(localBytes: "96MiB");
        await tiered.Cluster.StartAsync();
        await new Blobs(tiered.Cluster).PublishAsync(80);
        await Levels.ReachedAsync(tiered.Cluster);

        tiered.Server.SettingsFor("w0", "64MiB");
        await tiered.Cluster[0].HangUpAsync("Reloaded ");

        await tiered.EvictedAsync();
    }

    [ProgramFact("minio")]
    [Trait("Category", "Long")]
    public async Task S4_turning_tiering_off_is_refused_until_the_segments_are_brought_back()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync();
        ProcessCluster cluster = tiered.Cluster;
        await cluster.StartAsync();
        Blobs blobs = new(cluster);
        await blobs.PublishAsync(90);
        await Levels.ReachedAsync(cluster);
        await tiered.EvictedAsync();
        await cluster.KillAsync(0);

        cluster.PutOptions(0);
        await tiered.AssertRefusedAsync(NodeExitCode.Settings, "--tiering FILE --tiering-off");
        cluster.PutOptions(0, "--tiering", tiered.Server.SettingsFor("elsewhere"));
        await tiered.AssertRefusedAsync(NodeExitCode.ForeignData, "Go back to the first");
        cluster.PutOptions(0, "--tiering", tiered.Server.SettingsFor("w0"), "--tiering-off");
        await tiered.Server.KillAsync();
        await tiered.AssertRefusedAsync(NodeExitCode.Disk, "Tiering is not turned off yet");

        await tiered.Server.StartAsync();
        await cluster.StartAsync(0);
        await cluster[0].SaysAsync("Tiering is off, and all segments are local");
        await tiered.Server.KillAsync();
        await cluster.KillAsync(0);
        cluster.PutOptions(0);
        await cluster.StartAsync(0);
        await blobs.AssertServedByAsync(0);
    }

    [ProgramFact("minio")]
    [Trait("Category", "Long")]
    public async Task S4_another_witnesses_prefix_is_refused_and_the_bucket_does_not_replace_a_lost_disk()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync(tiered: 2);
        ProcessCluster cluster = tiered.Cluster;
        await cluster.StartAsync();
        await Task.WhenAll(Enumerable.Range(0, 3).Select(witness => cluster[witness].SaysAsync("Start-up check passed")));

        // Every certificate needs witness 0 while witness 3 is down, so the peers can prove its loss later.
        await cluster.KillAsync(3);
        await new Blobs(cluster).PublishAsync(80);
        await cluster.StartAsync(3);
        await Levels.ReachedAsync(cluster);
        await tiered.EvictedAsync();
        await cluster.KillAsync(0);
        List<StoredObject> before = await tiered.ObjectsAsync();

        cluster.PutOptions(0, "--tiering", tiered.Server.SettingsFor("w1"));
        await tiered.AssertRefusedAsync(NodeExitCode.ForeignData, "belongs to 'witness 1 of cluster");
        cluster.PutOptions(0, "--tiering", tiered.Server.SettingsFor("w0"));
        Array.ForEach(Directory.GetFiles(cluster.DataOf(0), "*.journal"), File.Delete);
        await tiered.AssertRefusedAsync(NodeExitCode.JournalDamaged, "the object store cannot replace them");

        Directory.Delete(cluster.DataOf(0), recursive: true);
        await cluster.StartAsync(0);
        await cluster[0].SaysAsync("DATA LOSS");
        await cluster[0].SaysAsync("belong to an earlier data directory");
        Assert.Empty(before.Except(await tiered.ObjectsAsync()));
    }

    [ProgramFact("weed")]
    [Trait("Category", "Long")]
    public async Task S4_SeaweedFS_holds_and_serves_history()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync(program: "weed");
        await S3StoreTests.AssertContractAsync(tiered);
        await tiered.Cluster.StartAsync();
        Blobs blobs = new(tiered.Cluster);
        await blobs.PublishAsync(90);
        await Levels.ReachedAsync(tiered.Cluster);
        await tiered.EvictedAsync();
        await blobs.AssertServedByAsync(0);
    }
}
