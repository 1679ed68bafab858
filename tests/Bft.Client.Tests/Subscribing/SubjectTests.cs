using System.Collections.Concurrent;
using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Subscribing;

/// <summary>Filtered subscriptions at real witnesses.</summary>
[Collection(SharedClusterTests.Name)]
public sealed class SubjectTests(SharedCluster shared)
{
    private readonly Topic _topic = Clients.NewTopic();

    [Fact]
    public async Task R8_the_witness_sends_a_small_part_of_the_bytes_and_receipts_still_verify()
    {
        await PublishAsync(shared.Cluster, 5000, number => $"s/{number % 100}");
        await using BftClient client = shared.Cluster.Connect(shared.Cluster.Reader);
        long before = client.BytesTransferred;
        await using Subscription subscription = await client.SubscribeAsync(_topic, new SubscriptionOptions { Subjects = ["s/7"] });
        ReceiptVerifier verifier = new(shared.Cluster.Committee, Ed25519.Instance);

        int expected = 7;
        await foreach (Delivery delivery in subscription.WithCancellation(Clients.Deadline))
        {
            Assert.Equal(expected, BitConverter.ToInt32(delivery.Message.Payload.Span));
            Assert.True(verifier.TryVerify(delivery.Batch.ToReceiptWithNeighbours(delivery.Position), out VerifiedReceipt? receipt, out _));
            Assert.Equal(delivery.Position, Assert.Single(receipt.Messages).Position);
            if ((expected += 100) > 5000)
            {
                break;
            }
        }

        Assert.InRange(client.BytesTransferred - before, 50 * 1024, 5000 * 1024 / 5);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task R8_a_cursor_moves_over_other_subjects_but_never_over_an_uncommitted_message()
    {
        await using BftClient client = shared.Cluster.Connect(data: shared.Folder(_topic.Name));
        await using Publisher publisher = await client.OpenPublisherAsync(_topic);
        SubscriptionOptions options = new() { Subjects = ["a"], CursorName = "c" };
        foreach (string subject in (string[])["b", "a", "b", "b"])
        {
            await publisher.PublishAsync(new Message(new byte[1]) { Subject = subject }, Clients.Deadline);
        }

        Assert.Equal(1UL, await ReadOneAndWaitAsync(commits: false));
        Assert.InRange(Committed(), 0UL, 1UL);
        Assert.Equal(1UL, await ReadOneAndWaitAsync(commits: true));
        Assert.Equal(4UL, Committed());

        await using Subscription other = await client.SubscribeAsync(_topic, options with { Subjects = ["b"] });
        Assert.True(other.IsNewCursor);
        Assert.Equal(3, (await other.ReadAsync(3)).Count);

        async Task<ulong> ReadOneAndWaitAsync(bool commits)
        {
            await using Subscription subscription = await client.SubscribeAsync(_topic, options);
            using CancellationTokenSource quiet = CancellationTokenSource.CreateLinkedTokenSource(Clients.Deadline);
            await using IAsyncEnumerator<Delivery> reading = subscription.GetAsyncEnumerator(quiet.Token);
            Assert.True(await reading.MoveNextAsync());
            Delivery first = reading.Current;
            await (commits ? subscription.CommitAsync(first) : Task.CompletedTask);
            quiet.CancelAfter(TimeSpan.FromSeconds(3));
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading.MoveNextAsync().AsTask());
            return first.Sequence.Value;
        }

        ulong Committed()
        {
            using CursorFile cursor = CursorFile.Open(
                DataFolders.CursorOf(shared.Folder(_topic.Name), shared.Cluster.Committee.Cluster, client.Identity, _topic, "c", options.ToFilter()), "c", _topic);
            return cursor.Store.Cursor.PositionOf(publisher.Stream!.Id).Next.Value;
        }
    }

    [Fact]
    public async Task R8_a_witness_that_leaves_out_a_matching_chunk_is_detected_and_replaced()
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        StreamId stream = await PublishAsync(cluster, 300, number => $"s/{number % 3}");
        await using ByzantineWitness liar = await FirstLiar.StartAsync(cluster, stream, frame =>
            frame is BodyFrame { IsSelection: true } body ? new BodyFrame(body.Slot, TableOf(body.Body)) { IsSelection = true } : frame);
        ConcurrentQueue<ClientNotice> notices = new();
        await using BftClient client = cluster.Connect(onNotice: notices.Enqueue);

        await using Subscription subscription = await client.SubscribeAsync(_topic, FirstLiar.Options with { Subjects = ["s/1"] });
        await FirstLiar.RestartOthersAsync(cluster, () => notices.OfType<WitnessMisbehaved>().Any());

        Assert.Equal(Enumerable.Range(0, 100).Select(i => (3 * i) + 1), (await subscription.ReadAsync(100)).Select(payload => BitConverter.ToInt32(payload)));
        Assert.Contains(notices, notice => notice is WitnessMisbehaved { Witness.Value: 3 } lie && lie.What.Contains("IncompleteSelection", StringComparison.Ordinal));

        static ReadOnlyMemory<byte> TableOf(ReadOnlyMemory<byte> selection)
        {
            int pathAt = sizeof(int) + BitConverter.ToInt32(selection.Span);
            return selection[..(pathAt + 1 + (selection.Span[pathAt] * Digest.Length))].ToArray();
        }
    }

    private async Task<StreamId> PublishAsync(LocalCluster cluster, int count, Func<int, string> subjectOf)
    {
        await using BftClient client = cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(_topic);
        for (int number = 0; number < count; number++)
        {
            byte[] payload = new byte[1024];
            BitConverter.TryWriteBytes(payload, number);
            await publisher.SendAsync(new Message(payload) { Subject = subjectOf(number) }, Clients.Deadline);
        }

        await publisher.FlushAsync(Clients.Deadline);
        return publisher.Stream!.Id;
    }
}
