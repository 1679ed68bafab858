using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using Bft.Client.Tests.Support;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client.Tests;

[Collection(SharedClusterTests.Name)]
public sealed class PublishSubscribeTests(SharedCluster shared)
{
    [Fact]
    public async Task A_question_that_the_caller_gives_up_ends_as_cancelled()
    {
        await using BftClient client = shared.Cluster.Connect(shared.Cluster.Reader);
        using CancellationTokenSource over = new();
        Task<WitnessHealth[]> asked = client.GetStatusAsync(over.Token);
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => asked);
    }

    [Fact]
    public async Task A_client_that_was_disposed_opens_nothing()
    {
        BftClient client = shared.Cluster.Connect();
        await client.DisposeAsync();

        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.OpenPublisherAsync(Clients.NewTopic(), cancellationToken: Clients.Deadline));
        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.SubscribeAsync(Clients.NewTopic(), cancellationToken: Clients.Deadline));
    }

    /// <summary>Nobody would ever close it, and no other publisher could go on with its journal.</summary>
    [Fact]
    public async Task A_publisher_whose_client_is_disposed_while_it_opens_is_closed_before_that_is_told()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        BftClient client = shared.Cluster.Connect(data: data.Path);
        await client.DisposeAsync();

        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.OpenPublisherAsync(topic, cancellationToken: Clients.Deadline));

        StreamHeader own = new(client.Cluster.Committee.Cluster, client.Identity, topic, default);
        using PublisherFolder? journal = PublisherFolder.TryOpen(DataFolders.JournalOf(data.Path, own.Cluster, own.Publisher, topic), own, _ => { });
        Assert.NotNull(journal);
    }

    [Fact]
    public async Task Publishers_of_a_process_share_its_memory_by_the_weights_in_cluster_yaml()
    {
        string key = $"key: \"{shared.Cluster.Publisher.PublicKey}\"\n";
        string yaml = shared.Cluster.File.ToYaml().Replace(key, key + "    weight: 7\n", StringComparison.Ordinal);
        await using BftClient heavy = shared.Cluster.Connect(file: ClusterFile.Parse(yaml, "cluster.yaml"));
        await using BftClient usual = shared.Cluster.Connect(shared.Cluster.Reader);

        Assert.Equal((7, 1), (heavy.JoinMemory().Weight, usual.JoinMemory().Weight));
    }

    [Fact]
    public async Task Publishers_and_subscriptions_that_were_used_and_closed_leave_no_unobserved_error()
    {
        using UnobservedErrors unobserved = new();
        for (int i = 0; i < 5; i++)
        {
            Topic topic = Clients.NewTopic();
            await using BftClient client = shared.Cluster.Connect();
            await using Publisher publisher = await client.OpenPublisherAsync(topic);
            await publisher.PublishAsync(new Message("x"u8.ToArray()), Clients.Deadline);
            await using Subscription subscription = await client.SubscribeAsync(topic);
            await subscription.ReadAsync(1);
        }

        Assert.DoesNotContain(unobserved.Found, error => error.Contains("at Bft.Client.", StringComparison.Ordinal) && !error.Contains("at Bft.Client.Tests.", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("    messagesPerSecond: 500\n", "", 50)]
    [InlineData("", "sharing:\n  messagesPerSecond: 700\n", 70)]
    [InlineData("    bytesPerSecond: 200000\n", "", 200)]
    public async Task No_batch_is_worth_more_than_a_tenth_of_a_second_of_a_rate(string own, string all, int messagesMax)
    {
        // A full one might be worth minutes, and the next one waits until it is paid for.
        string key = $"key: \"{shared.Cluster.Publisher.PublicKey}\"\n";
        string yaml = shared.Cluster.File.ToYaml().Replace(key, key + own, StringComparison.Ordinal) + all;
        await using BftClient client = shared.Cluster.Connect(file: ClusterFile.Parse(yaml, "rated"));
        await using Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
        List<Task<CertifiedBatch>> batches = [];
        for (int i = 0; i < 1000; i++)
        {
            batches.Add((await publisher.SendAsync(new Message(new byte[100]), Clients.Deadline)).Certified);
        }

        Assert.InRange((await Task.WhenAll(batches)).Max(batch => batch.MessageCount), 2, messagesMax);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task R7_history_and_live_arrive_in_order_byte_for_byte()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient writer = shared.Cluster.Connect();
        await using BftClient reader = shared.Cluster.Connect(shared.Cluster.Reader);
        await using Publisher publisher = await writer.OpenPublisherAsync(topic);
        byte[][] payloads = [.. Enumerable.Range(0, 400).Select(PayloadOf)];
        for (int i = 0; i < 200; i++)
        {
            await publisher.SendAsync(new Message(payloads[i]), Clients.Deadline);
        }

        await publisher.FlushAsync(Clients.Deadline);
        await using Subscription subscription = await reader.SubscribeAsync(topic);
        Task<List<byte[]>> reading = subscription.ReadAsync(400);
        for (int i = 200; i < 400; i++)
        {
            await publisher.SendAsync(new Message(payloads[i]), Clients.Deadline);
        }

        Assert.Equal(payloads, await reading);
    }

    [Fact]
    public async Task All_parts_of_a_message_arrive()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        Message sent = new("payload"u8.ToArray())
        {
            Subject = "subject",
            ContentType = "text/plain",
            Key = "key"u8.ToArray(),
            Headers = [new MessageHeader("name", "value"u8.ToArray())],
        };
        PublishedMessage published = await publisher.PublishAsync(sent, Clients.Deadline);

        await using Subscription subscription = await client.SubscribeAsync(topic);
        await foreach (Delivery delivery in subscription.WithCancellation(Clients.Deadline))
        {
            Assert.Equal("payload", Encoding.UTF8.GetString(delivery.Message.Payload.Span));
            Assert.Equal("subject", delivery.Message.Subject);
            Assert.Equal("text/plain", delivery.Message.ContentType);
            Assert.Equal("key", Encoding.UTF8.GetString(delivery.Message.Key.Span));
            Assert.Equal("value", Encoding.UTF8.GetString(Assert.Single(delivery.Message.Headers!).Value.Span));
            Assert.Equal(DecodeError.None, delivery.Error);
            Assert.Equal((published.Sequence, published.Position), (delivery.Sequence, delivery.Position));
            Assert.Equal((client.Identity, publisher.Stream!.Incarnation), (delivery.Publisher, delivery.Incarnation));
            break;
        }
    }

    [Fact]
    public async Task Compressed_messages_arrive_byte_for_byte_and_take_less()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic, new PublisherOptions { Compression = BatchCompression.Lz4 });
        byte[][] payloads = [.. Enumerable.Range(0, 300).Select(index => Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat($"message {index}, ", 50))))];
        for (int i = 0; i < 299; i++)
        {
            await publisher.SendAsync(new Message(payloads[i]), Clients.Deadline);
        }

        PublishedMessage last = await publisher.PublishAsync(new Message(payloads[299]), Clients.Deadline);
        await using Subscription subscription = await client.SubscribeAsync(topic);

        Assert.Equal(payloads, await subscription.ReadAsync(300));
        Assert.InRange(last.Batch.BodyBytes, 1, payloads[299].Length * last.Batch.MessageCount / 4);
    }

    [Fact]
    public async Task A_large_message_and_many_small_ones_share_the_stream()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        byte[] large = new byte[1024 * 1024];
        Random.Shared.NextBytes(large);
        await publisher.SendAsync(new Message("first"u8.ToArray()), Clients.Deadline);
        await publisher.SendAsync(new Message(large), Clients.Deadline);
        await publisher.SendAsync(new Message("last"u8.ToArray()), Clients.Deadline);

        await using Subscription subscription = await client.SubscribeAsync(topic);
        Assert.Equal([[.. "first"u8], large, [.. "last"u8]], await subscription.ReadAsync(3));
    }

    [Fact]
    public async Task Latest_leaves_out_what_was_certified_before()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        await publisher.PublishAsync(new Message("old"u8.ToArray()), Clients.Deadline);
        await client.WaitForTipsAsync(publisher.Stream!.Id);

        await using Subscription subscription = await client.SubscribeAsync(topic, new SubscriptionOptions { From = StartFrom.Latest }, Clients.Deadline);
        await publisher.PublishAsync(new Message("new"u8.ToArray()), Clients.Deadline);

        Assert.Equal([[.. "new"u8]], await subscription.ReadAsync(1));
    }

    [Fact]
    public async Task What_was_sent_is_certified_when_a_flush_or_the_end_returns()
    {
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
        PublishTicket first = await publisher.SendAsync(new Message("first"u8.ToArray()), Clients.Deadline);
        await publisher.FlushAsync(Clients.Deadline);
        Assert.True(first.Certified.IsCompletedSuccessfully);

        PublishTicket last = await publisher.SendAsync(new Message("last"u8.ToArray()), Clients.Deadline);
        await publisher.DisposeAsync();
        Assert.True(last.Certified.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task What_was_cancelled_before_it_was_sent_is_not_published()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        CancellationToken cancelled = new(canceled: true);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await publisher.SendAsync(new Message("sent"u8.ToArray()), cancelled));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await publisher.PublishAsync(new Message("published"u8.ToArray()), cancelled));

        await publisher.PublishAsync(new Message("wanted"u8.ToArray()), Clients.Deadline);
        await using Subscription subscription = await client.SubscribeAsync(topic);
        Assert.Equal("wanted"u8.ToArray(), Assert.Single(await subscription.ReadAsync(1)));
    }

    [Fact]
    public async Task What_was_opened_and_forgotten_is_disposed_with_the_client()
    {
        BftClient client = shared.Cluster.Connect();
        Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
        Subscription subscription = await client.SubscribeAsync(Clients.NewTopic());
        PublishTicket last = await publisher.SendAsync(new Message("last"u8.ToArray()), Clients.Deadline);

        await client.DisposeAsync();

        Assert.True(last.Certified.IsCompletedSuccessfully);
        Assert.Empty(await subscription.ReadAsync(1));
    }

    /// <summary>A client lives as long as its process, which may open and dispose as many as it likes.</summary>
    [Fact]
    public async Task What_was_disposed_takes_no_memory_of_its_client()
    {
        await using BftClient client = shared.Cluster.Connect();
        WeakReference[] disposed = await DisposeAsync();
        CancellationToken deadline = Clients.Deadline;
        while (disposed.Any(one => one.IsAlive))
        {
            await Task.Delay(1, deadline);
            GC.Collect();
        }

        async Task<WeakReference[]> DisposeAsync()
        {
            Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
            Subscription subscription = await client.SubscribeAsync(Clients.NewTopic());
            await publisher.DisposeAsync();
            await subscription.DisposeAsync();
            return [new WeakReference(publisher), new WeakReference(subscription)];
        }
    }

    [Fact]
    public async Task A_caller_may_reuse_its_buffer_once_a_message_is_accepted()
    {
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        byte[] buffer = new byte[1];
        for (byte i = 0; i < 50; i++)
        {
            buffer[0] = i;
            await publisher.SendAsync(new Message(buffer), Clients.Deadline);
        }

        await using Subscription subscription = await client.SubscribeAsync(topic);
        Assert.Equal(Enumerable.Range(0, 50).Select(i => new[] { (byte)i }), await subscription.ReadAsync(50));
    }

    [Fact]
    public async Task A_topic_without_a_policy_is_refused_by_name()
    {
        await using BftClient client = shared.Cluster.Connect();

        PublishRefusedException publish = await Assert.ThrowsAsync<PublishRefusedException>(() => client.OpenPublisherAsync(new Topic("nowhere")));
        SubscriptionRefusedException read = await Assert.ThrowsAsync<SubscriptionRefusedException>(() => client.SubscribeAsync(new Topic("nowhere")));

        Assert.Equal(RefusalReason.UnknownTopic, publish.Reason);
        Assert.Contains("nowhere", publish.Message, StringComparison.Ordinal);
        Assert.Contains("nowhere", read.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Every_witness_tells_its_status()
    {
        await using BftClient client = shared.Cluster.Connect();

        WitnessHealth[] health = await client.GetStatusAsync(Clients.Deadline);

        Assert.Equal(4, health.Length);
        Assert.All(health, one => Assert.Equal(one.Witness, Assert.IsType<Bft.Wire.Frames.StatusFrame>(one.Status).Witness));
    }

    [Fact]
    public async Task Cancellation_ends_a_read_that_waits()
    {
        await using BftClient client = shared.Cluster.Connect();
        await using Subscription subscription = await client.SubscribeAsync(Clients.NewTopic());
        using CancellationTokenSource cancelled = new();
        await using IAsyncEnumerator<DeliveredBatch> reading = subscription.ReadBatchesAsync(cancelled.Token).GetAsyncEnumerator();
        ValueTask<bool> waiting = reading.MoveNextAsync();

        await cancelled.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting.AsTask());
    }

    private static byte[] PayloadOf(int i)
    {
        byte[] payload = new byte[i % 7 == 0 ? 0 : i * 37];
        new Random(i).NextBytes(payload);
        return payload;
    }

    [Fact]
    public async Task R7_a_call_stays_open_for_longer_than_opening_it_may_take()
    {
        ConcurrentDictionary<WitnessIndex, long> open = new();
        await using BftClient client = BftClient.Connect(new BftClientOptions
        {
            Cluster = shared.Cluster.File,
            Identity = shared.Cluster.Publisher,
            ConnectTimeout = TimeSpan.FromMilliseconds(300),
            OnNotice = Note,
        });
        await using Subscription subscription = await client.SubscribeAsync(Clients.NewTopic(), cancellationToken: Clients.Deadline);
        CancellationToken deadline = Clients.Deadline;
        while (!open.Values.Any(since => Stopwatch.GetElapsedTime(since) > TimeSpan.FromMilliseconds(1500)))
        {
            await Task.Delay(50, deadline);
        }

        void Note(ClientNotice notice)
        {
            if (notice is WitnessReached reached)
            {
                open[reached.Witness] = Stopwatch.GetTimestamp();
            }
            else if (notice is WitnessLost lost)
            {
                open.TryRemove(lost.Witness, out _);
            }
        }
    }
}
