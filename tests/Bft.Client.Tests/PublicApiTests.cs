using System.Text;
using Bft.Client.Tests.Support;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Storage;

namespace Bft.Client.Tests;

[Collection(SharedClusterTests.Name)]
public sealed class PublicApiTests(SharedCluster shared)
{
    [Fact]
    public async Task The_interfaces_publish_and_read_text_and_bytes()
    {
        string topic = Clients.NewTopic().Name;
        await using IBftClient client = Connect();
        await using IPublisher publisher = await client.OpenPublisherAsync(topic);

        await publisher.SendAsync("Ähre 😀");
        await publisher.SendAsync(new byte[] { 0, 0xff });
        await publisher.PublishAsync("");
        await publisher.PublishAsync(new byte[] { 65 });

        await using ISubscription subscription = await client.SubscribeAsync(topic);
        List<string> texts = await subscription.Select(delivery => delivery.GetText()).Take(4).ToListAsync(Clients.Deadline);
        Assert.Equal(["Ähre 😀", "\0\uFFFD", "", "A"], texts);
    }

    [Fact]
    public async Task Invalid_topics_and_text_are_refused()
    {
        await using BftClient client = Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Clients.NewTopic().Name);

        await Assert.ThrowsAsync<ArgumentException>(() => client.OpenPublisherAsync(""));
        await Assert.ThrowsAsync<ArgumentException>(() => client.SubscribeAsync("a\nb"));
        await Assert.ThrowsAsync<ArgumentException>(() => publisher.PublishAsync("half \ud83d").AsTask());
        await Assert.ThrowsAsync<ArgumentNullException>(() => publisher.SendAsync((string)null!).AsTask());
    }

    [Fact]
    public async Task Target_typed_arguments_are_not_ambiguous()
    {
        await using BftClient client = Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(new(Clients.NewTopic().Name));

        PublishedMessage published = await publisher.PublishAsync(new("a"u8.ToArray()), Clients.Deadline);

        Assert.Equal(Sequence.Zero, published.Sequence);
    }

    [Fact]
    public void Every_exception_of_the_libraries_is_a_BftException_or_an_IOException()
    {
        Type[] exceptions =
        [
            .. new[] { typeof(BftClient), typeof(ClusterFile), typeof(Ed25519), typeof(Topic), typeof(DiskException) }
                .SelectMany(type => type.Assembly.GetExportedTypes()).Where(type => type.IsAssignableTo(typeof(Exception))),
        ];

        Assert.Equal([typeof(DiskException), typeof(KeyFileException)], exceptions.Where(type => !type.IsAssignableTo(typeof(BftException))).OrderBy(type => type.Name));
        Assert.True(typeof(DiskException).IsAssignableTo(typeof(IOException)) && typeof(KeyFileException).IsAssignableTo(typeof(IOException)));
    }

    [Fact]
    public void An_exception_keeps_its_cause()
    {
        IOException cause = new("The disk is full.");

        Assert.Same(cause, new PublisherJournalException(new Topic("t"), cause).InnerException);
        Assert.IsType<FileNotFoundException>(Assert.ThrowsAny<BftException>(() => BftClient.Connect("no-such-cluster.yaml", "key")).InnerException);
    }

    [Fact]
    public async Task A_fake_can_return_deliveries_tickets_and_receipts()
    {
        Message message = new("b"u8.ToArray()) { Subject = "s" };

        Delivery delivery = BftModelFactory.Delivery("orders", "a", isRedelivery: true);
        DeliveredBatch batch = BftModelFactory.DeliveredBatch("orders", [new Message("a"u8.ToArray()), message]);
        Receipt receipt = await BftModelFactory.PublishTicket("orders", message).GetReceiptAsync();
        PublishTicket failed = BftModelFactory.PublishTicket(Task.FromException<CertifiedBatch>(new PublisherFullException(new Topic("orders"))));

        Assert.Equal(("orders", "a", true), (delivery.Topic.Name, delivery.GetText(), delivery.IsRedelivery));
        Assert.Equal((2, "b", "s"), (batch.Count, Encoding.UTF8.GetString(batch[1].Message.Payload.Span), batch[1].Message.Subject));
        Assert.False(new ReceiptVerifier(shared.Cluster.Committee, Ed25519.Instance).TryVerify(receipt, out _, out _));
        await Assert.ThrowsAsync<PublisherFullException>(() => failed.Certified);
        Assert.Throws<ArgumentException>(() => BftModelFactory.DeliveredBatch("orders", []));
    }

    private BftClient Connect() => BftClient.Connect(new BftClientOptions { Cluster = shared.Cluster.File, Identity = shared.Cluster.Publisher });
}
