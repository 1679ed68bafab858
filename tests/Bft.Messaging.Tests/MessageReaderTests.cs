using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

public sealed class MessageReaderTests : ClusterTest
{
    [Fact]
    public async Task Duplicates_and_parts_are_left_out_and_a_commit_covers_all_that_was_taken()
    {
        await using MessageBus bus = MessageBus.Connect(Cluster.ClusterFilePath, Cluster.KeyFileOf("alice"));
        await bus.PublishAsync("a", Text("once"), new() { MsgId = "1" }, Limit);
        await bus.PublishAsync("a", Text("once"), new() { MsgId = "1" }, Limit);
        await bus.PublishLargeAsync("a", new MemoryStream(new byte[1_500_000]), cancellationToken: Limit);

        Assert.Equal([4, 1_500_000], await LengthsAsync(2, commits: false));
        Assert.Equal([4, 1_500_000], await LengthsAsync(2, commits: true));
        await bus.PublishAsync("a", Text("later"), cancellationToken: Limit);
        Assert.Equal([5], await LengthsAsync(1, commits: true));

        async Task<List<long>> LengthsAsync(int count, bool commits)
        {
            List<long> lengths = [];
            await using MessageReader reader = await MessageReader.OpenAsync(bus, new Topic("a"), new() { CursorName = "c" }, 10, Limit);
            await foreach (Delivery delivery in reader.Subscription.WithCancellation(Limit))
            {
                lengths.AddRange(reader.TryDecode(delivery, out ReceivedMessage? decoded) ? [decoded!.Length] : []);
                if (lengths.Count == count)
                {
                    await (commits ? reader.CommitAsync() : Task.CompletedTask);
                    break;
                }
            }

            return lengths;
        }
    }

    [Fact]
    public async Task A_bus_disposes_only_a_client_that_it_made()
    {
        MessageBus own = MessageBus.Connect(Cluster.ClusterFilePath, Cluster.KeyFileOf("alice"));
        MessageBus lent = Cluster.Connect("bob").CreateBus();

        await own.DisposeAsync();
        await lent.DisposeAsync();

        await Assert.ThrowsAsync<ObjectDisposedException>(() => own.Client.SubscribeAsync("a", cancellationToken: Limit));
        await using Subscription open = await lent.Client.SubscribeAsync("a", cancellationToken: Limit);
    }

    [Fact]
    public async Task Workers_stop_after_so_many_deliveries_and_leave_the_other_jobs()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await Task.WhenAll(Enumerable.Range(0, 5).Select(job => bus.PublishAsync("jobs", Text($"{job}"), cancellationToken: Limit)));
        int handled = 0;

        await bus.ConsumeAsync(
            "jobs", (_, _) => Task.FromResult(Interlocked.Increment(ref handled)), new() { StopAfter = 3, Concurrency = 4 }, Limit);

        Assert.Equal(3, handled);
        Assert.Equal(2, await bus.ConsumeAsync("jobs", new() { StopAfter = 2 }, Limit).CountAsync(Limit));
    }
}
