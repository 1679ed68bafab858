using Bft.Cluster.Tests.Support;
using Bft.Wire.Frames;

namespace Bft.Cluster.Tests.Tiering;

[Collection(TieredCluster.Collection)]
[Trait("Category", "Long")]
public sealed class SlowStoreTests
{
    [Fact]
    public async Task R4_a_witness_says_that_it_waits_for_its_store_and_serves_the_batch_afterwards()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        cluster.PutOptions(0, "--tiering", store.WriteSettings());
        await cluster.StartAsync();
        Blobs old = new(cluster);
        await old.PublishAsync(100);
        await Levels.ReachedAsync(cluster);
        await Wait.UntilAsync(
            () => new DirectoryInfo(cluster.DataOf(0)).EnumerateFiles().Sum(file => file.Exists ? file.Length : 0) < 80 << 20,
            "the oldest segments are evicted",
            () => cluster[0].Log);
        TaskCompletionSource<string?> answer = new(TaskCreationOptions.RunContinuationsAsynchronously);
        store.Intercept = (request, _) => request.Headers.Range.Count > 0 ? answer.Task : Task.FromResult<string?>(null);

        // A restart empties the cache.
        await cluster.KillAsync(0);
        await cluster.StartAsync(0);
        using RawClient raw = new(cluster, 0);
        using RawCall<ISubscribeRequest, ISubscribeReply> call = await raw.SubscribeAsync(old.Topic);
        HeartbeatFrame[] heartbeats = [await call.NextAsync<HeartbeatFrame>(), await call.NextAsync<HeartbeatFrame>()];
        answer.SetResult(null);

        Assert.All(heartbeats, heartbeat => Assert.NotNull(heartbeat.StoreBytes));
        Assert.Equal(0UL, (await call.NextAsync<BodyFrame>()).Slot.Sequence.Value);
    }
}
