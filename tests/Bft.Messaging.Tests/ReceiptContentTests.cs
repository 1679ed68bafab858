using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Receipts;

namespace Bft.Messaging.Tests;

/// <summary>A receipt reveals no message but those that it is for, unless its maker asks for that.</summary>
public sealed class ReceiptContentTests : ClusterTest
{
    private BftClient Alice => field ??= Cluster.Connect("alice");

    [Fact]
    public async Task A_receipt_of_a_shared_chunk_is_refused_unless_its_neighbours_are_accepted()
    {
        PublishTicket[] tickets = await SendTogetherAsync(new() { KeepBatchReceipts = true }, "a", "a", "b");
        CertifiedBatch published = await tickets[0].Certified;
        await using Subscription all = await Alice.SubscribeAsync("pay", null, Limit);
        DeliveredBatch read = (await all.FirstAsync(Limit)).Batch;
        MessagePosition first = read[0].MessagePosition;

        Assert.Equal(1, Assert.Throws<SharedChunkException>(() => published.ToReceipt(0)).Neighbours);
        Assert.Throws<SharedChunkException>(() => read.ToReceipt(1, 2));
        await Assert.ThrowsAsync<SharedChunkException>(() => Alice.Receipts.GetAsync(all.Topic, first, Limit));
        Assert.Empty(Verify(read.ToReceipt(0, 1)).Neighbours);
        Assert.Equal(["a"], Verify(read.ToReceipt(2)).OtherSubjects);
        Assert.Equal(3, Verify(published.ToReceipt()).Messages.Count);
        Assert.Equal(1, Assert.Single(Verify(published.ToReceiptWithNeighbours(0)).Neighbours).Position);
        Assert.Single(Verify((await Alice.Receipts.GetWithNeighboursAsync(all.Topic, first, Limit))!).Neighbours);
    }

    [Theory]
    [InlineData(false, 3)]
    [InlineData(true, 1)]
    public async Task A_publisher_that_keeps_receipts_gives_each_message_a_chunk_or_a_batch(bool hasOwnBatch, int perBatch)
    {
        PublishTicket[] tickets = await SendTogetherAsync(new() { KeepReceipts = true, OwnBatchPerReceipt = hasOwnBatch }, "a", "a", "a");

        foreach (PublishTicket ticket in tickets)
        {
            Assert.Empty(Verify(await ticket.GetReceiptAsync(Limit)).Neighbours);
            Assert.Equal(perBatch, (await ticket.Certified).MessageCount);
        }
    }

    [Fact]
    public async Task Concurrent_publishes_and_acceptances_have_receipts_of_their_own()
    {
        MessageBus alice = Cluster.CreateBus("alice");
        MessageBus bob = Cluster.CreateBus("bob");
        SendOptions waiting = new() { WaitForAck = TimeSpan.FromMinutes(2) };
        Task<SendResult[]> sending = Task.WhenAll(Enumerable.Range(0, 20).Select(n => alice.SendAsync("bob", Text($"mail {n}"), waiting, Limit)));
        List<ReceivedMessage> mail = [];
        await foreach (ReceivedMessage message in bob.ReadInboxAsync(null, Limit))
        {
            mail.Add(message);
            if (mail.Count == 20)
            {
                await Task.WhenAll(mail.Select(one => one.AckAsync(Limit)));
                break;
            }
        }

        foreach (SendResult sent in await sending)
        {
            Assert.Empty(Verify(sent.Published.ToReceipt()).Neighbours);
            Assert.Equal(1, Verify(sent.Acceptance!).Statement.Statement.Body.MessageCount);
        }
    }

    /// <summary>A publisher signs nothing before n − f witnesses have answered, so the messages meet in its queue.</summary>
    private async Task<PublishTicket[]> SendTogetherAsync(PublisherOptions options, params string[] subjects)
    {
        await Task.WhenAll(Cluster.StopWitnessAsync(2), Cluster.StopWitnessAsync(3));
        await using Publisher publisher = await Alice.OpenPublisherAsync("pay", options, Limit);
        List<PublishTicket> tickets = [];
        foreach (string subject in subjects)
        {
            tickets.Add(await publisher.SendAsync(Text($"salary {tickets.Count}") with { Subject = subject }, Limit));
        }

        await Task.WhenAll(Cluster.StartWitnessAsync(2, Limit), Cluster.StartWitnessAsync(3, Limit));
        await publisher.FlushAsync(Limit);
        return [.. tickets];
    }

    private VerifiedReceipt Verify(Receipt receipt)
    {
        Assert.True(new ReceiptVerifier(Alice.Cluster.Committee, Ed25519.Instance).TryVerify(receipt, out VerifiedReceipt? verified, out _));
        return verified;
    }
}
