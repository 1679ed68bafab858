using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client.Tests.Subscribing;

[Collection(SharedClusterTests.Name)]
public sealed class CursorTests(SharedCluster shared)
{
    private static readonly SubscriptionOptions Named = new() { CursorName = "reader" };

    [Fact]
    public async Task R3_a_committed_message_does_not_come_again_and_a_delivered_one_comes_marked()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect(data: data.Path);
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        for (int i = 0; i < 6; i++)
        {
            await publisher.PublishAsync(new Message(new[] { (byte)i }), Clients.Deadline);
        }

        await using (Subscription first = await client.SubscribeAsync(topic, Named))
        {
            await foreach (Delivery delivery in first.WithCancellation(Clients.Deadline))
            {
                Assert.False(delivery.IsRedelivery);
                if (delivery.Message.Payload.Span[0] == 1)
                {
                    await first.CommitAsync(delivery);
                }
                else if (delivery.Message.Payload.Span[0] == 3)
                {
                    break;
                }
            }
        }

        List<(byte, bool)> again = [];
        await using Subscription second = await client.SubscribeAsync(topic, Named);
        await foreach (Delivery delivery in second.WithCancellation(Clients.Deadline))
        {
            again.Add((delivery.Message.Payload.Span[0], delivery.IsRedelivery));
            if (again.Count == 4)
            {
                break;
            }
        }

        Assert.Equal([(2, true), (3, true), (4, false), (5, false)], again);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task R3_the_rest_of_a_batch_is_marked_only_if_a_loop_could_still_take_it(bool isDisposedInLoop)
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect(data: data.Path);
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        await publisher.SendManyAsync(Enumerable.Repeat(new Message("x"u8.ToArray()), 1000).ToArray(), Clients.Deadline);

        await using (Subscription first = await client.SubscribeAsync(topic, Named))
        {
            Assert.True(first.IsNewCursor);
            await foreach (Delivery delivery in first.WithCancellation(Clients.Deadline))
            {
                await first.CommitAsync(delivery);
                if (delivery.Position < delivery.Batch.Count - 1)
                {
                    await (isDisposedInLoop ? first.DisposeAsync() : ValueTask.CompletedTask);
                    break;
                }
            }
        }

        await using Subscription second = await client.SubscribeAsync(topic, Named);
        await using IAsyncEnumerator<Delivery> rest = second.GetAsyncEnumerator(Clients.Deadline);
        Assert.True(await rest.MoveNextAsync());
        Assert.Equal((false, 1, isDisposedInLoop), (second.IsNewCursor, rest.Current.Position, rest.Current.IsRedelivery));
    }

    [Fact]
    public async Task R3_a_committed_batch_is_done_and_the_next_one_comes()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect(data: data.Path);
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        await publisher.SendManyAsync(new Message[] { new("one"u8.ToArray()), new("two"u8.ToArray()) }, Clients.Deadline);
        await publisher.FlushAsync(Clients.Deadline);
        await using (Subscription first = await client.SubscribeAsync(topic, Named))
        {
            int read = 0;
            await foreach (DeliveredBatch batch in first.ReadBatchesAsync(Clients.Deadline))
            {
                await first.CommitAsync(batch);
                read += batch.Count;
                if (read == 2)
                {
                    break;
                }
            }
        }

        await publisher.PublishAsync(new Message("three"u8.ToArray()), Clients.Deadline);
        await using Subscription second = await client.SubscribeAsync(topic, Named);
        Assert.Equal("three"u8.ToArray(), (await second.ReadAsync(1))[0]);
    }

    [Fact]
    public async Task R3_a_commit_in_the_middle_of_a_batch_resumes_there()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect(data: data.Path);
        await using Publisher publisher = await client.OpenPublisherAsync(topic, new PublisherOptions { PipelineDepth = 1 });
        Message[] messages = [.. Enumerable.Range(0, 20).Select(i => new Message(new[] { (byte)i }))];
        await publisher.SendManyAsync(messages, Clients.Deadline);
        await publisher.FlushAsync(Clients.Deadline);
        await using (Subscription first = await client.SubscribeAsync(topic, Named))
        {
            await foreach (Delivery delivery in first.WithCancellation(Clients.Deadline))
            {
                if (delivery.Message.Payload.Span[0] == 12)
                {
                    await first.CommitAsync(delivery);
                    break;
                }
            }
        }

        await using Subscription second = await client.SubscribeAsync(topic, Named);
        Assert.Equal(Enumerable.Range(13, 7).Select(i => new[] { (byte)i }), await second.ReadAsync(7));
    }

    [Fact]
    public async Task R3_a_cursor_that_begins_with_what_comes_remembers_where_though_nothing_was_read()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        SubscriptionOptions latest = Named with { From = StartFrom.Latest };
        await using BftClient client = shared.Cluster.Connect(data: data.Path);
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        await publisher.PublishAsync(new Message("before"u8.ToArray()), Clients.Deadline);
        await client.WaitForTipsAsync(publisher.Stream!.Id);
        await (await client.SubscribeAsync(topic, latest, Clients.Deadline)).DisposeAsync();
        await publisher.PublishAsync(new Message("between"u8.ToArray()), Clients.Deadline);

        await using Subscription again = await client.SubscribeAsync(topic, latest, Clients.Deadline);
        await publisher.PublishAsync(new Message("after"u8.ToArray()), Clients.Deadline);

        Assert.Equal("between"u8.ToArray(), (await again.ReadAsync(1))[0]);
    }

    [Fact]
    public async Task R3_what_comes_to_a_topic_that_was_empty_when_the_cursor_began_with_what_comes_is_not_lost()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        SubscriptionOptions latest = Named with { From = StartFrom.Latest };
        await using BftClient client = shared.Cluster.Connect(data: data.Path);
        await (await client.SubscribeAsync(topic, latest, Clients.Deadline)).DisposeAsync();
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        await publisher.PublishAsync(new Message("between"u8.ToArray()), Clients.Deadline);
        await client.WaitForTipsAsync(publisher.Stream!.Id);

        await using Subscription again = await client.SubscribeAsync(topic, latest, Clients.Deadline);

        Assert.Equal("between"u8.ToArray(), (await again.ReadAsync(1))[0]);
    }

    [Fact]
    public async Task A_cursor_is_free_again_when_its_subscription_never_began()
    {
        using TemporaryFolder data = new();
        await using LocalCluster cluster = new(); // none of its witnesses runs
        TaskCompletionSource dialled = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using BftClient client = cluster.Connect(data: data.Path, onNotice: _ => dialled.TrySetResult());
        using CancellationTokenSource patience = new();
        Task<Subscription> waiting = client.SubscribeAsync(new Topic("orders"), Named with { From = StartFrom.Latest }, patience.Token);
        await dialled.Task.WaitAsync(LocalCluster.Patience);
        await patience.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);

        await using Subscription next = await client.SubscribeAsync(new Topic("orders"), Named, Clients.Deadline);
    }

    [Fact]
    public async Task An_enumeration_goes_on_where_the_last_one_was_left()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic, new PublisherOptions { PipelineDepth = 1 });
        Message[] messages = [.. Enumerable.Range(0, 20).Select(i => new Message(new[] { (byte)i }))];
        await publisher.SendManyAsync(messages, Clients.Deadline);
        await using Subscription subscription = await client.SubscribeAsync(topic);

        List<byte[]> first = await subscription.ReadAsync(7);

        Assert.Equal(Enumerable.Range(0, 20).Select(i => new[] { (byte)i }), [.. first, .. await subscription.ReadAsync(13)]);
    }

    [Fact]
    public async Task Reading_batches_goes_on_behind_the_last_message_that_was_read_alone()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic, new PublisherOptions { PipelineDepth = 1 });
        await publisher.SendManyAsync(Enumerable.Range(0, 20).Select(i => new Message(new[] { (byte)i })).ToArray(), Clients.Deadline);
        await using Subscription subscription = await client.SubscribeAsync(topic);
        List<byte> read = [.. (await subscription.ReadAsync(7)).Select(payload => payload[0])];

        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(Clients.Deadline))
        {
            for (int position = batch.FirstPosition; position < batch.Count; position++)
            {
                read.Add(batch[position].Message.Payload.Span[0]);
            }

            if (read.Count == 20)
            {
                break;
            }
        }

        Assert.Equal(Enumerable.Range(0, 20).Select(i => (byte)i), read);
    }

    /// <summary>As when a host stops: its client is disposed while another task still works on a message.</summary>
    [Fact]
    public async Task What_is_in_hand_stays_valid_when_the_subscription_is_disposed_and_the_enumeration_ends()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect(data: data.Path);
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        for (int i = 0; i < 3; i++)
        {
            await publisher.PublishAsync(new Message(new[] { (byte)i }), Clients.Deadline);
        }

        Subscription subscription = await client.SubscribeAsync(topic, Named);
        List<byte> read = [];
        await foreach (Delivery delivery in subscription.WithCancellation(Clients.Deadline))
        {
            await Task.WhenAll(subscription.DisposeAsync().AsTask(), subscription.DisposeAsync().AsTask());
            read.Add(delivery.Message.Payload.Span[0]);
            await Assert.ThrowsAsync<ObjectDisposedException>(() => subscription.CommitAsync(delivery));
        }

        Assert.Equal([0], read);
        await using Subscription again = await client.SubscribeAsync(topic, Named);
        await foreach (Delivery delivery in again.WithCancellation(Clients.Deadline))
        {
            Assert.Equal([0], delivery.Message.Payload.ToArray());
            Assert.True(delivery.IsRedelivery);
            break;
        }
    }

    [Fact]
    public async Task R6_a_slow_application_holds_back_what_is_read_and_loses_nothing()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic, new PublisherOptions { BatchBytesTarget = 256 * 1024 });
        byte[] payload = new byte[300 * 1024];
        for (int i = 0; i < 20; i++)
        {
            await publisher.SendAsync(new Message(payload), Clients.Deadline);
        }

        await publisher.FlushAsync(Clients.Deadline);
        await using Subscription subscription = await client.SubscribeAsync(topic, new SubscriptionOptions { QueueBytesMax = 1 });
        int batches = 0;
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(Clients.Deadline))
        {
            // The one in hand, and some that were on their way when it came; not all twenty.
            Assert.InRange(subscription.WaitingBytes, 1, 4 * 400 * 1024);
            batches += batch.Count;
            if (batches == 20)
            {
                break;
            }
        }
    }

    [Fact]
    public async Task A_cursor_serves_one_subscription_at_a_time()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect(data: data.Path);
        await using Subscription first = await client.SubscribeAsync(topic, Named);

        await Assert.ThrowsAsync<CursorInUseException>(() => client.SubscribeAsync(topic, Named));
    }

    [Fact]
    public async Task R3_after_a_crash_all_that_was_leased_is_marked()
    {
        using TemporaryFolder data = new();
        Topic topic = new("t");
        StreamId stream = new(Sha256.Hash([1]));
        using (CursorFile store = CursorFile.Open(data.Path, "c", topic))
        {
            Assert.True(store.Store.IsNew);
            await store.TryLeaseAsync(stream, new Sequence(5), default);
            Assert.True(store.Store.IsLeased(stream, new Sequence(5)));
            Assert.False(store.Store.MayBeRepeat(stream, new Sequence(5)));
        }

        using CursorFile file = CursorFile.Open(data.Path, "c", topic);
        CursorStore after = file.Store;
        Assert.False(after.IsNew);
        Assert.True(after.MayBeRepeat(stream, new Sequence(5)));
        Assert.False(after.MayBeRepeat(stream, new Sequence(5 + CursorStore.LeaseSlots)));
    }

    [Fact]
    public async Task R3_a_cursor_outlives_its_own_compaction()
    {
        using TemporaryFolder data = new();
        Topic topic = new("t");
        StreamId[] streams = [.. Enumerable.Range(0, 3).Select(i => new StreamId(Sha256.Hash([(byte)i])))];
        using (CursorFile store = CursorFile.Open(data.Path, "c", topic))
        {
            await store.TryLeaseAsync(streams[0], new Sequence(7), default);
            for (ulong i = 1; i <= 600; i++) // each a block of 4 KiB: 2.4 MiB
            {
                await store.CommitAsync(streams[i % 3], new CursorPosition(new Sequence(i), Sha256.Hash([(byte)(i % 251)])), () => null, default);
            }
        }

        using CursorFile file = CursorFile.Open(data.Path, "c", topic);
        CursorStore after = file.Store;
        Assert.Equal(new CursorPosition(new Sequence(600), Sha256.Hash([600 % 251])), after.Cursor.PositionOf(streams[0]));
        Assert.Equal(new Sequence(599), after.Cursor.PositionOf(streams[2]).Next);
        Assert.True(after.MayBeRepeat(streams[0], new Sequence(7)));
        Assert.InRange(Directory.EnumerateFiles(data.Path, "*", SearchOption.AllDirectories).Sum(file => new FileInfo(file).Length), 1, 2 * 1024 * 1024);
    }

    [Fact]
    public async Task R3_what_many_handlers_commit_at_once_is_all_durable()
    {
        using TemporaryFolder data = new();
        Topic topic = new("t");
        StreamId[] streams = [.. Enumerable.Range(0, 64).Select(i => new StreamId(Sha256.Hash([(byte)i])))];
        CursorPosition position = new(new Sequence(7), Sha256.Hash([7]));
        using (CursorFile store = CursorFile.Open(data.Path, "c", topic))
        {
            await Task.WhenAll(streams.Select(stream => store.CommitAsync(stream, position, () => null, CancellationToken.None)));
        }

        using CursorFile after = CursorFile.Open(data.Path, "c", topic);
        Assert.All(streams, stream => Assert.Equal(position, after.Store.Cursor.PositionOf(stream)));
    }
}
