using Bft.Cluster.Tests.Support;
using Bft.Storage;
using Bft.Storage.S3;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>Stores that work, but refuse some requests.</summary>
[Collection(TieredCluster.Collection)]
public sealed class RefusingStoreTests
{
    [Fact]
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
