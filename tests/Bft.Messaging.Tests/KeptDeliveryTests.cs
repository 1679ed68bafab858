using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Receipts;

namespace Bft.Messaging.Tests;

/// <summary>What a reader has handed out stays as it was, however far the reader has moved on.</summary>
public sealed class KeptDeliveryTests : ClusterTest
{
    private const int Rounds = 6;
    private const int PerRound = 1500;

    [Theory]
    [InlineData(BatchCompression.None, null)]
    [InlineData(BatchCompression.Lz4, null)]
    [InlineData(BatchCompression.None, "s/0")]
    public async Task Kept_deliveries_and_their_batches_do_not_change(BatchCompression compression, string? subject)
    {
        BftClient client = Cluster.Connect("alice");
        await using Publisher publisher = await client.OpenPublisherAsync("pay", new() { Compression = compression }, Limit);
        await using Subscription all = await client.SubscribeAsync("pay", new() { Subjects = subject is null ? null : [subject] }, Limit);
        List<Delivery> kept = [];
        List<string> sent = [];
        for (int round = 0; round < Rounds; round++)
        {
            Message[] messages = [.. Enumerable.Range(round * PerRound, PerRound)
                .Select(number => Text($"pay account {number:D40}") with { Subject = $"s/{number % 3}" })];
            await publisher.SendManyAsync(messages, Limit);
            sent.AddRange(messages.Where(message => subject is null || message.Subject == subject).Select(TextOf));
            kept.AddRange(await all.Take(sent.Count - kept.Count).ToListAsync(Limit));
        }

        Assert.Equal(sent, kept.Select(delivery => delivery.GetText()));
        Assert.Equal(sent, kept.Select(delivery => delivery.Batch[delivery.Position].GetText()));
        Assert.Equal(sent, kept.Select(delivery => TextOf(delivery.Batch.Messages[delivery.Position].Message)));
        using MemoryStream file = new(kept[0].Batch.ToReceiptWithNeighbours(kept[0].Position).Encode());
        VerifiedReceipt receipt = new ReceiptReader(file, client.Cluster.Committee).ReadNext()!;
        Assert.Equal(sent[0], TextOf(Assert.Single(receipt.Messages).Content.Message));
    }

    [Fact]
    public async Task What_is_read_from_receipts_and_exports_does_not_change()
    {
        BftClient client = Cluster.Connect("alice");
        await using Publisher publisher = await client.OpenPublisherAsync("pay", null, Limit);
        string[] sent = ["first", "other", "third"];
        using MemoryStream receipts = new();
        foreach (string text in sent)
        {
            receipts.Write((await publisher.PublishAsync(text, Limit)).ToReceipt().Encode());
        }

        await using Subscription all = await client.SubscribeAsync("pay", new() { UntilEnd = true }, Limit);
        List<DeliveredBatch> batches = await all.ReadBatchesAsync(Limit).ToListAsync(Limit);
        using MemoryStream export = new();
        ExportWriter writer = new(export, client.Cluster.Committee.Cluster, all.Topic);
        foreach (DeliveredBatch batch in batches)
        {
            writer.Write(batch);
        }

        writer.Complete();
        receipts.Position = 0;
        export.Position = 0;
        ReceiptReader fromReceipts = new(receipts, client.Cluster.Committee);
        ExportReader fromExport = new(export, client.Cluster.Committee);
        VerifiedReceipt[] proven = [.. sent.Select(_ => fromReceipts.ReadNext()!)];
        DeliveredBatch[] exported = [.. sent.Select(_ => fromExport.ReadNext()!)];

        Assert.Equal(sent, proven.Select(receipt => TextOf(receipt.Messages[0].Content.Message)));
        Assert.Equal(sent, exported.Select(batch => batch[0].GetText()));
    }

    private static string TextOf(Message message) => System.Text.Encoding.UTF8.GetString(message.Payload.Span);
}
