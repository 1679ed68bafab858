using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;

namespace Bft.Client.Tests.Publishing;

[Collection(SharedClusterTests.Name)]
public sealed class ReceiptTests(SharedCluster shared)
{
    [Fact]
    public async Task P5_a_receipt_holds_offline_and_a_changed_one_does_not()
    {
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
        PublishedMessage published = await publisher.PublishAsync(new Message("proven"u8.ToArray()), Clients.Deadline);
        byte[] bytes = published.ToReceipt().Encode();
        ReceiptVerifier verifier = new(shared.Cluster.Committee, Ed25519.Instance);

        Assert.True(verifier.TryVerify(bytes, out VerifiedReceipt? verified, out _));
        Assert.Equal("proven"u8, verified.Messages[0].Content.Message.Payload.Span);
        Assert.Equal(client.Identity, verified.Header.Publisher);

        int changed = bytes.AsSpan().IndexOf("proven"u8);
        bytes[changed] ^= 1;
        Assert.False(verifier.TryVerify(bytes, out _, out _));
    }

    [Fact]
    public async Task Receipts_of_publisher_and_reader_go_to_a_file_and_come_back()
    {
        Topic topic = Clients.NewTopic();
        string path = shared.Folder("receipts");
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic, new PublisherOptions { KeepReceipts = true });
        PublishTicket ticket = await publisher.SendAsync(new Message("kept"u8.ToArray()), Clients.Deadline);
        await ReceiptFile.AppendAsync(path, [await ticket.GetReceiptAsync(Clients.Deadline)]);
        await using Subscription subscription = await client.SubscribeAsync(topic);
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(Clients.Deadline))
        {
            await ReceiptFile.AppendAsync(path, [batch.ToReceipt(0)]);
            break;
        }

        IReadOnlyList<Receipt> receipts = await ReceiptFile.LoadAsync(path);
        ReceiptVerifier verifier = new(shared.Cluster.Committee, Ed25519.Instance);

        Assert.Equal(2, receipts.Count);
        Assert.All(receipts, receipt =>
        {
            Assert.True(verifier.TryVerify(receipt, out VerifiedReceipt? verified, out _));
            Assert.Equal("kept"u8, verified.Messages[0].Content.Message.Payload.Span);
        });
    }

    [Fact]
    public async Task A_receipt_file_is_as_it_was_when_one_cannot_be_written()
    {
        string path = shared.Folder("torn-receipts");
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
        Receipt receipt = (await publisher.PublishAsync(new Message("kept"u8.ToArray()), Clients.Deadline)).ToReceipt();
        await ReceiptFile.AppendAsync(path, [receipt]);

        await Assert.ThrowsAsync<IOException>(() => ReceiptFile.AppendAsync(path, Failing()));
        await ReceiptFile.AppendAsync(path, [receipt]);

        Assert.Equal(2, (await ReceiptFile.LoadAsync(path)).Count);
        await File.AppendAllTextAsync(path, "torn");
        InvalidDataException torn = await Assert.ThrowsAsync<InvalidDataException>(() => ReceiptFile.LoadAsync(path));
        Assert.Contains($"at byte {2 * receipt.Encode().Length}", torn.Message, StringComparison.Ordinal);

        IEnumerable<Receipt> Failing()
        {
            yield return receipt;
            throw new IOException("no space");
        }
    }

    [Fact]
    public async Task An_append_removes_half_a_receipt_from_a_crash_and_nothing_else()
    {
        string path = shared.Folder("crashed-receipts");
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
        Receipt receipt = (await publisher.PublishAsync(new Message("kept"u8.ToArray()), Clients.Deadline)).ToReceipt();
        byte[] whole = receipt.Encode();
        foreach (int length in new[] { 1, 4, whole.Length - 1, whole.Length + 2, (2 * whole.Length) - 1 })
        {
            await File.WriteAllBytesAsync(path, whole.Concat(whole).Take(length).ToArray());
            await ReceiptFile.AppendAsync(path, [receipt]);
            Assert.Equal((length / whole.Length) + 1, (await ReceiptFile.LoadAsync(path)).Count);
        }

        byte[] damaged = [.. whole, .. whole, .. whole];
        damaged[whole.Length + 2] = 1; // The second receipt's length now points beyond the end.
        foreach (byte[] content in new[] { damaged, "another kind of file"u8.ToArray() })
        {
            await File.WriteAllBytesAsync(path, content);
            await Assert.ThrowsAsync<InvalidDataException>(() => ReceiptFile.AppendAsync(path, [receipt]));
            Assert.Equal(content, await File.ReadAllBytesAsync(path));
        }
    }

    [Fact]
    public async Task Receipts_that_many_append_at_once_are_all_there_and_whole_whenever_somebody_looks()
    {
        string path = shared.Folder("shared-receipts");
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
        Receipt receipt = (await publisher.PublishAsync(new Message(new byte[100_000]), Clients.Deadline)).ToReceipt();
        await ReceiptFile.AppendAsync(path, [receipt]);

        Task appending = Task.WhenAll(Enumerable.Range(0, 16).Select(_ => Task.Run(async () =>
        {
            for (int i = 0; i < 4; i++)
            {
                await ReceiptFile.AppendAsync(path, [receipt, receipt], Clients.Deadline);
            }
        })));
        int seen = 1;
        while (!appending.IsCompleted)
        {
            int count = (await ReceiptFile.LoadAsync(path, Clients.Deadline)).Count;
            Assert.InRange(count, seen, 129);
            Assert.Equal(1, count % 2);
            seen = count;
        }

        await appending;
        Assert.Equal(129, (await ReceiptFile.LoadAsync(path)).Count);
    }

    [Fact]
    public async Task A_receipt_of_a_body_that_was_given_back_is_refused_with_what_to_do()
    {
        await using BftClient client = shared.Cluster.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic());
        PublishTicket ticket = await publisher.SendAsync(new Message("x"u8.ToArray()), Clients.Deadline);

        InvalidOperationException refused = await Assert.ThrowsAsync<InvalidOperationException>(() => ticket.GetReceiptAsync(Clients.Deadline));

        Assert.Contains(nameof(PublisherOptions.KeepReceipts), refused.Message, StringComparison.Ordinal);
    }
}
