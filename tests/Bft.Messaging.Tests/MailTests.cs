using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Receipts;

namespace Bft.Messaging.Tests;

/// <summary>Mailboxes, rendezvous and requests at real witnesses.</summary>
public sealed class MailTests : ClusterTest
{
    private static readonly TimeSpan Long = TimeSpan.FromSeconds(90);

    protected override TestClusterOptions Options => new() { Clients = ["alice", "bob", "carol", "mallory", "liar"] };

    private ClusterFile File => ClusterFile.Load(Cluster.ClusterFilePath);

    [Fact]
    public async Task Mail_waits_for_its_recipient_and_comes_until_it_is_acknowledged()
    {
        await using Party alice = Join("alice"), bob = Join("bob");
        await alice.Bus.SendAsync(bob.Name, Text("one"), cancellationToken: Limit);
        await alice.Bus.SendAsync(bob.Name, Text("two"), cancellationToken: Limit);

        ReceivedMessage unread = await bob.Bus.ReadInboxAsync(cancellationToken: Limit).FirstAsync();
        ReceivedMessage again = await AcceptOneAsync(bob);
        ReceivedMessage next = await AcceptOneAsync(bob);

        Assert.Equal([("one", false), ("one", true), ("two", false)], new[] { unread, again, next }.Select(one => (one.GetText(), one.IsRedelivery)));
        Assert.Equal(alice.Name, next.SenderName);
        await Assert.ThrowsAsync<SubscriptionRefusedException>(() => alice.Bus.ReadAsync($"inbox/{bob.Name}").FirstAsync().AsTask());
    }

    [Fact]
    public async Task A_waiting_sender_gets_a_receipt_that_proves_the_acceptance()
    {
        await using Party alice = Join("alice"), bob = Join("bob");
        Task<SendResult> sending = alice.Bus.SendAsync(bob.Name, Text("order"), new SendOptions { WaitForAck = Long });

        await bob.Bus.ReadInboxAsync(cancellationToken: Limit).FirstAsync();
        Assert.False(sending.IsCompleted);
        await AcceptOneAsync(bob);

        SendResult sent = await sending;
        Assert.True(new ReceiptVerifier(File.Committee, Ed25519.Instance).TryVerify(sent.Acceptance!.Encode(), out VerifiedReceipt? proof, out _));
        Assert.Equal(bob.Client.Identity, proof.Statement.Statement.Header.Publisher);
        Assert.Equal(
            $$"""{"accepted":"{{sent.Published.MessagePosition}}","topic":"inbox/{{bob.Name}}","sha256":"{{Sha256.Hash("order"u8)}}"}""",
            Encoding.UTF8.GetString(Assert.Single(proof.Messages).Content.Message.Payload.Span));
    }

    [Fact]
    public async Task A_circle_of_waiting_senders_ends_with_errors_and_their_messages_expire()
    {
        await using Party alice = Join("alice"), bob = Join("bob");
        SendOptions waiting = new() { WaitForAck = TimeSpan.FromSeconds(2) };

        await Task.WhenAll(
            Assert.ThrowsAsync<ReplyTimeoutException>(() => alice.Bus.SendAsync(bob.Name, Text("you first"), waiting)),
            Assert.ThrowsAsync<ReplyTimeoutException>(() => bob.Bus.SendAsync(alice.Name, Text("no, you"), waiting)));
        await Task.Delay(50);
        await alice.Bus.SendAsync(bob.Name, Text("later"), cancellationToken: Limit);

        Assert.Equal("later", (await AcceptOneAsync(bob)).GetText());
        await Assert.ThrowsAsync<ArgumentException>(() => alice.Bus.SendAsync(bob.Name, default, new SendOptions { WaitForAck = Timeout.InfiniteTimeSpan }));
    }

    [Fact]
    public async Task Concurrent_requests_each_get_their_own_answer_and_unread_mail_is_not_in_the_way()
    {
        await using Party alice = Join("alice"), bob = Join("bob");
        await alice.Bus.SendAsync(bob.Name, Text("mail"), cancellationToken: Limit);
        Task serving = ServeAsync(bob, null, 20, request => request.ToUpperInvariant());

        ReceivedMessage[] answers = await Task.WhenAll(Enumerable.Range(0, 20).Select(i => alice.Bus.RequestAsync(bob.Name, Text($"ping {i}"), Long)));

        await serving;
        Assert.Equal(Enumerable.Range(0, 20).Select(i => $"PING {i}"), answers.Select(answer => answer.GetText()));
        Assert.Equal("mail", (await AcceptOneAsync(bob)).GetText());
    }

    [Fact]
    public async Task The_answer_of_a_third_party_is_ignored()
    {
        await using Party alice = Join("alice"), bob = Join("bob"), mallory = Join("mallory");
        string topic = "prices";
        Task<ReceivedMessage> asking = alice.Bus.RequestAsync(new Service(topic, bob.Name), Text("price"), Long);

        await ServeAsync(mallory, topic, 1, _ => "forged");
        await Task.Delay(500);
        Assert.False(asking.IsCompleted);
        await ServeAsync(bob, topic, 1, _ => "genuine");

        Assert.Equal(("genuine", bob.Name), ((await asking).GetText(), (await asking).SenderName));
    }

    [Fact]
    public async Task Matching_answers_outvote_a_liar_even_if_it_answers_twice()
    {
        await using Party alice = Join("alice"), liar = Join("liar"), bob = Join("bob"), carol = Join("carol");
        Service service = new("prices", liar.Name, bob.Name, carol.Name) { Matching = 2 };
        Task<ReceivedMessage> asking = alice.Bus.RequestAsync(service, Text("price"), Long);
        await foreach (ReceivedMessage request in liar.Bus.ServeAsync(service.Topic, cancellationToken: Limit).Take(1))
        {
            await request.ReplyAsync(Text("999"));
            await request.ReplyAsync(Text("999"));
        }

        await Task.WhenAll(ServeAsync(bob, service.Topic, 1, _ => "1.08"), ServeAsync(carol, service.Topic, 1, _ => "1.08"));

        Assert.Equal("1.08", (await asking).GetText());
    }

    [Fact]
    public async Task Many_responders_answer_once_each_and_their_disagreement_is_reported_at_once()
    {
        await using Party alice = Join("alice"), bob = Join("bob"), carol = Join("carol");
        Service service = new("prices", bob.Name, carol.Name);
        Task serving = Task.WhenAll(ServeAsync(bob, service.Topic, 2, _ => "b"), ServeAsync(carol, service.Topic, 2, _ => "c"));

        List<ReceivedMessage> all = await alice.Bus.RequestManyAsync(service, Text("?"), Long).ToListAsync();
        NoAgreementException none = await Assert.ThrowsAsync<NoAgreementException>(
            () => alice.Bus.RequestAsync(service with { Matching = 2 }, Text("?"), Long));

        await serving;
        Assert.Equal(["b", "c"], all.Select(answer => answer.GetText()).Order());
        Assert.Equal(2, none.Answers.Count);
    }

    [Fact]
    public async Task A_sender_that_cannot_be_answered_stops_neither_a_responder_nor_a_reader()
    {
        // Carol has no reply topic in the cluster.yaml of those who connect from here on.
        string[] yaml = await System.IO.File.ReadAllLinesAsync(Cluster.ClusterFilePath);
        string replies = Assert.Single(yaml, line => line.Contains("reply/carol", StringComparison.Ordinal));
        await System.IO.File.WriteAllLinesAsync(Cluster.ClusterFilePath, yaml.Where(line => line != replies));
        await using Party alice = Join("alice"), bob = Join("bob");
        PrivateTopics topics = new(() => bob.Client.Cluster);
        Assert.Throws<PolicyException>(() => topics.RepliesOf(topics.ClientNamed("carol"), bob.Client.Identity));
        await using Publisher publisher = await Cluster.Connect("carol").OpenPublisherAsync($"inbox/{bob.Name}");
        await publisher.SendAsync(new Envelope { Type = MessageType.Request, Id = "1", IsAckRequested = true }.Wrap(Text("confirm")));
        await publisher.PublishAsync(new Envelope { Type = MessageType.Request, Id = "2" }.Wrap(Text("answer")), Limit);

        Assert.Equal("confirm", (await AcceptOneAsync(bob)).GetText());
        Task serving = ServeAsync(bob, null, 1, request => request);
        Assert.Equal("ping", (await alice.Bus.RequestAsync(bob.Name, Text("ping"), Long)).GetText());
        await serving;
    }

    [Fact]
    public async Task A_cluster_yaml_with_only_the_default_policy_is_answered_with_the_lines_to_add()
    {
        ClusterFile plain = NewCluster.Create("old", new byte[32], File.Witnesses, File.Clients, ClusterLimits.Default);
        await using BftClient client = BftClient.Connect(new BftClientOptions { Cluster = plain, KeyFile = Cluster.KeyFileOf("alice") });
        await using MessageBus bus = client.CreateBus();

        PolicyException refused = await Assert.ThrowsAsync<PolicyException>(() => bus.SendAsync("bob", Text("secret")));

        ClusterFile repaired = ClusterFile.Parse(plain.ToYaml() + refused.Message[refused.Message.IndexOf('\n', StringComparison.Ordinal)..], "repaired");
        PrivateTopics topics = new(() => repaired);
        Assert.Equal("inbox/bob", topics.InboxOf(topics.ClientNamed("bob"), client.Identity).Name);
        Assert.Equal("reply/bob", topics.RepliesOf(topics.ClientNamed("bob"), client.Identity).Name);
    }

    private Party Join(string name) => new(name, Cluster.Connect(name));

    private async Task<ReceivedMessage> AcceptOneAsync(Party party)
    {
        await using IAsyncEnumerator<ReceivedMessage> inbox = party.Bus.ReadInboxAsync(cancellationToken: Limit).GetAsyncEnumerator();
        Assert.True(await inbox.MoveNextAsync());
        await inbox.Current.AckAsync(Limit);
        return inbox.Current;
    }

    private async Task ServeAsync(Party party, string? topic, int count, Func<string, string> answer)
    {
        await foreach (ReceivedMessage request in party.Bus.ServeAsync(topic, cancellationToken: Limit).Take(count))
        {
            await request.ReplyAsync(Text(answer(request.GetText())), Limit);
        }
    }

    private sealed record Party(string Name, BftClient Client) : IAsyncDisposable
    {
        public MessageBus Bus { get; } = Client.CreateBus();

        public ValueTask DisposeAsync() => Bus.DisposeAsync();
    }
}
