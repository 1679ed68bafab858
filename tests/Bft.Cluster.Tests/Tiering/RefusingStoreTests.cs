using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Node;
using Bft.Storage;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>Stores that work, but refuse some requests.</summary>
[Collection(TieredCluster.Collection)]
public sealed class RefusingStoreTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_refused_deletion_does_not_end_the_audit_and_is_tried_again()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        await EvictAsync(cluster, store);
        await cluster.KillAsync(0);
        string oldest = Segments(store).First(), folder = oldest[..oldest.LastIndexOf('/')];
        string[] abandoned = [.. Enumerable.Range(90_000, 200).Select(segment => $"{folder}/{SegmentName.Of(segment)}")];
        Array.ForEach(abandoned, key => store.Objects[key] = [1]);
        store.Objects.TryRemove(oldest, out _);
        store.Refuse((request, _) => request.Method == "DELETE" ? "403 RetentionPolicyNotMet" : null);

        await cluster.StartAsync(0);

        await cluster[0].SaysAsync("its object in the store is missing");
        Assert.Equal((1, 0), (cluster[0].CountOf("warning[609]"), cluster[0].CountOf("error[600]")));
        store.Refuse((_, _) => null);
        await cluster[0].HangUpAsync("Reloaded ");
        await Wait.UntilAsync(() => !abandoned.Any(store.Objects.ContainsKey), "the objects are deleted", () => cluster[0].Log);
    }

    [Fact]
    public async Task An_upload_whose_answer_was_lost_counts_although_the_bucket_refuses_to_replace_it()
    {
        await using MockStore store = await MockStore.StartedAsync();
        store.Intercept = async (request, key) =>
        {
            if (request.Method != "PUT" || !key.EndsWith(".journal", StringComparison.Ordinal))
            {
                return null;
            }

            byte[] content = new byte[request.ContentLength!.Value];
            await request.Body.ReadExactlyAsync(content);
            return store.Objects.TryAdd(key, content) ? "500 InternalError" : "403 RetentionPolicyNotMet";
        };

        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        await EvictAsync(cluster, store);

        Assert.Equal(0, cluster[0].CountOf("error[600]"));
    }

    [Fact]
    public async Task A_denied_object_is_missing_only_if_a_listing_says_so()
    {
        await using MockStore mock = await MockStore.StartedAsync();
        using S3ObjectStore store = mock.Connect();
        mock.Objects["w0/there"] = [1];
        mock.Refuse((_, key) => key.Length > 0 ? "403 AccessDenied" : null);

        Assert.Null(await store.ReadAsync("bft-owner", 0, new byte[1]));
        Assert.Null(await store.FindAsync("bft-owner"));
        await Assert.ThrowsAsync<StoreRefusedException>(() => store.ReadAsync("there", 0, new byte[1]));
        await Assert.ThrowsAsync<StoreRefusedException>(() => store.FindAsync("there"));

        mock.Refuse((_, _) => "403 AccessDenied");
        Exception denial = await Assert.ThrowsAsync<StoreRefusedException>(() => store.ReadAsync("bft-owner", 0, new byte[1]));
        Assert.Matches("403 AccessDenied.*w0/bft-owner.*s3:ListBucket", denial.Message);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_witness_with_nothing_to_upload_reports_that_its_readers_are_refused()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        Blobs blobs = await EvictAsync(cluster, store);
        store.Refuse((_, _) => "400 ExpiredToken");

        using RawClient raw = new(cluster, 0);
        await Assert.ThrowsAnyAsync<Exception>(() => raw.FirstBodyAsync(blobs.Topic));

        await cluster[0].SaysAsync("error[610]: Readers of old history must use another witness. Cannot read");
        await cluster[0].SaysAsync("error[600]");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task One_object_that_keeps_failing_holds_up_no_other_segment()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        Blobs blobs = await EvictAsync(cluster, store);
        string[] local = [.. Segments(store).Where(IsLocal)];
        store.Refuse((request, key) => request.Method == "HEAD" && key == local[^2] ? "400 InvalidObjectState" : null);

        await blobs.PublishAsync(100);

        await cluster[0].SaysAsync("error[600]");
        await Wait.UntilAsync(() => !IsLocal(local[^1]), "a later segment is evicted", () => cluster[0].Log);
        Assert.True(IsLocal(local[^2]));

        bool IsLocal(string key) => File.Exists(Path.Combine(cluster.DataOf(0), Path.GetFileName(key)));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_status_warns_for_as_long_as_segments_cannot_be_read_although_all_else_works()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        Blobs blobs = await EvictAsync(cluster, store);
        store.Refuse((request, key) => request.Method == "GET" && Segments(store).Contains(key) ? "403 InvalidObjectState" : null);
        using RawClient raw = new(cluster, 0);
        await using BftClient client = cluster.Connect("reader");

        await Assert.ThrowsAnyAsync<Exception>(() => raw.FirstBodyAsync(blobs.Topic));

        await WarnsAsync(true);
        store.Refuse((_, _) => null);
        await WarnsAsync(false);

        Task WarnsAsync(bool warns) => Wait.UntilAsync(
            async () => (await client.GetStatusAsync())[0].Status?.Text.Contains("cannot be read", StringComparison.Ordinal) == warns,
            () => cluster[0].Log);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_store_that_is_in_maintenance_or_empty_for_the_moment_costs_no_history()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        Blobs blobs = await EvictAsync(cluster, store);
        await cluster.KillAsync(0);
        store.Refuse((_, _) => "200 DownForMaintenance");
        await cluster.StartAsync(0);
        await cluster[0].SaysAsync("A proxy may be answering");
        await cluster.KillAsync(0);

        store.Refuse((_, _) => "404 NoSuchKey");
        cluster.PutOptions(0, "--tiering", store.WriteSettings(), "--tiering-off");
        Assert.Equal(NodeExitCode.Disk, await cluster.Launch(0).EndedAsync());
        await cluster.KillAsync(0);

        store.Refuse((_, _) => null);
        await cluster.StartAsync(0);
        await blobs.AssertServedByAsync(0);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_object_that_comes_back_is_served_again_although_no_peer_could_repair_it()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();

        // D11: with organisations, a witness that starts without its peers serves nothing.
        string[] lines = await File.ReadAllLinesAsync(cluster.ClusterPath);
        int section = Array.IndexOf(lines, "organisations:");
        await File.WriteAllLinesAsync(cluster.ClusterPath, [.. lines[..section], .. lines[(section + 2)..]]);
        cluster.Read();
        Blobs blobs = await EvictAsync(cluster, store);
        await cluster.KillAsync();
        string oldest = Segments(store).First();
        store.Objects.TryRemove(oldest, out byte[]? bytes);
        await cluster.StartAsync(0);
        int checks = 0;
        store.Refuse((request, key) => request.Method == "HEAD" && key == oldest && Interlocked.Increment(ref checks) <= 2 ? "404 NoSuchKey" : null);

        // The first audits follow from the start and from the damage that it finds.
        await Wait.UntilAsync(() => checks >= 2, "two audits have missed the object", () => cluster[0].Log);
        store.Objects[oldest] = bytes!;

        using RawClient raw = new(cluster, 0);
        await Wait.UntilAsync(async () => await Record.ExceptionAsync(() => raw.FirstBodyAsync(blobs.Topic)) is null, () => cluster[0].Log);
    }

    private static IEnumerable<string> Segments(MockStore store) =>
        store.Objects.Keys.Where(key => key.EndsWith(".journal", StringComparison.Ordinal)).Order(StringComparer.Ordinal);

    /// <summary>Starts the cluster, and publishes until witness 0 has evicted its oldest segment.</summary>
    private static async Task<Blobs> EvictAsync(ProcessCluster cluster, MockStore store)
    {
        cluster.PutOptions(0, "--tiering", store.WriteSettings());
        await cluster.StartAsync();
        Blobs blobs = new(cluster);
        await blobs.PublishAsync(80);
        await Levels.ReachedAsync(cluster);
        await Wait.UntilAsync(
            () => Segments(store).FirstOrDefault() is { } oldest && !File.Exists(Path.Combine(cluster.DataOf(0), Path.GetFileName(oldest))),
            "the oldest segment is evicted",
            () => cluster[0].Log);
        return blobs;
    }
}
