using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

public sealed class AuditTests : ClusterTest
{
    [Fact]
    public async Task An_export_made_by_the_library_verifies()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await bus.PublishAsync("a", Text("one"), cancellationToken: Limit);
        await bus.PublishAsync("a", Text("two"), cancellationToken: Limit);
        await bus.ReadAsync("a", cancellationToken: Limit).Take(2).CountAsync(Limit);
        using MemoryStream file = new();
        TopicExport export = new(bus.Client);

        await export.WriteAsync("a", file, cancellationToken: Limit);

        file.Position = 0;
        ExportReader reader = new(file, bus.Client.Cluster.Committee);
        Assert.Equal(["one", "two"], Enumerable.Range(0, 2).Select(_ => reader.ReadNext()![0].GetText()));
        Assert.Null(reader.ReadNext());
        Assert.Empty(reader.Problems);
        Assert.Equal((2, 2, 2), (export.Messages, export.Batches, export.BatchesExpected));
        await Assert.ThrowsAsync<InvalidOperationException>(() => export.WriteAsync("a", Stream.Null, cancellationToken: Limit));
        await Assert.ThrowsAsync<ArgumentException>(() => new TopicExport(bus.Client).WriteAsync("a", Stream.Null, new() { Subjects = ["x"] }, Limit));
    }

    [Fact]
    public async Task A_receipt_proves_large_content_and_counts_only_once()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        byte[] content = [1, 2, 3];
        byte[] receipt = (await bus.PublishLargeAsync("a", new MemoryStream(content), cancellationToken: Limit)).ToReceipt().Encode();
        ReceiptReader reader = new(new MemoryStream([.. receipt, .. receipt]), bus.Client.Cluster.Committee);

        Message manifest = reader.ReadNext()!.Messages.Single().Content.Message;

        Assert.Equal(3, LargeMessages.LengthOf(manifest));
        Assert.True(LargeMessages.Matches(manifest, new MemoryStream(content)));
        Assert.False(LargeMessages.Matches(manifest, new MemoryStream([1, 2, 4])));
        Assert.Contains("repeats message", Assert.Throws<InvalidDataException>(reader.ReadNext).Message, StringComparison.Ordinal);
    }
}
