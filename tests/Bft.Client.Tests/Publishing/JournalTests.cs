using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Storage;

namespace Bft.Client.Tests.Publishing;

[Collection(SharedClusterTests.Name)]
public sealed class JournalTests(SharedCluster shared)
{
    [Fact]
    public async Task P2_a_restart_goes_on_with_the_same_incarnation()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        Incarnation first = await PublishAsync(data, topic, "one", "two");

        Incarnation second = await PublishAsync(data, topic, "three");

        Assert.Equal(first, second);
        await using BftClient reader = shared.Cluster.Connect(shared.Cluster.Reader);
        await using Subscription subscription = await reader.SubscribeAsync(topic);
        Assert.Equal(["one", "two", "three"], (await subscription.ReadAsync(3)).Select(System.Text.Encoding.UTF8.GetString));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task P3_what_was_signed_and_not_certified_is_sent_by_the_next_start()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        Incarnation first;
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        await using (BftClient client = cluster.Connect(data: data.Path))
        {
            await using Publisher publisher = await client.OpenPublisherAsync(topic, new PublisherOptions { DisposeTimeout = TimeSpan.FromMilliseconds(300) });
            await publisher.PublishAsync(new Message("before"u8.ToArray()), Clients.Deadline);
            first = publisher.Stream!.Incarnation;
            await cluster.StopAsync(0);
            await cluster.StopAsync(1);
            await publisher.SendAsync(new Message("kept"u8.ToArray()), Clients.Deadline);
        }

        await cluster.StartAsync(0);
        await cluster.StartAsync(1);
        Incarnation second = await PublishAsync(data, topic, cluster, "next");

        Assert.Equal(first, second);
        await using BftClient reader = cluster.Connect(cluster.Reader);
        await using Subscription subscription = await reader.SubscribeAsync(topic);
        Assert.Equal(["before", "kept", "next"], (await subscription.ReadAsync(3)).Select(System.Text.Encoding.UTF8.GetString));
    }

    [Fact]
    public async Task P5_after_a_clean_end_the_journal_knows_what_is_certified()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        Incarnation incarnation = await PublishAsync(data, topic, "one", "two");
        Committee committee = shared.Cluster.Committee;
        StreamHeader header = new(committee.Cluster, shared.Cluster.Publisher.PublicKey, topic, incarnation);
        using PublisherJournal journal = PublisherJournal.Open(FileDisk.At(Path.Combine(DataFolders.JournalOf(data.Path, header.Cluster, header.Publisher, topic), "run")), new JournalId(7));

        RestoredStream? found = journal.Found.TryRestore(
            journal, header, new BatchVerifier(committee.Cluster, committee.Limits, Ed25519.Instance), new AckVerifier(committee, Ed25519.Instance, rememberedRootsMax: 1));

        Assert.Equal(new Slot(header.Id, new Sequence(1)), found?.Covered?.Batch.Slot);
        Assert.Empty(found!.Uncovered);
    }

    /// <summary>No witness takes that run before its clock gets there.</summary>
    [Fact]
    public async Task P7_what_was_signed_under_a_clock_far_ahead_is_published_in_a_run_of_its_own()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        Committee committee = shared.Cluster.Committee;
        string folder = DataFolders.JournalOf(data.Path, committee.Cluster, shared.Cluster.Publisher.PublicKey, topic);
        Directory.CreateDirectory(Path.Combine(folder, "run"));
        Incarnation ahead = new((ulong)DateTimeOffset.UtcNow.AddDays(3).ToUnixTimeMilliseconds(), 1);
        using (PublisherJournal journal = PublisherJournal.Open(FileDisk.At(Path.Combine(folder, "run")), new JournalId(7)))
        {
            journal.Append(ahead);
            (BodyDescription description, byte[] bytes) = TestStream.Body(committee.Limits, "held back");
            BatchStatement statement = BatchStatement.Create(new StreamHeader(committee.Cluster, shared.Cluster.Publisher.PublicKey, topic, ahead), Sequence.Zero, Ancestor.None, description);
            SharedBody body = SharedBody.Rent(bytes.Length);
            bytes.CopyTo(body.Memory);
            BatchVerifier batches = new(committee.Cluster, committee.Limits, Ed25519.Instance);
            Assert.True(batches.TryVerifyStatement(statement.Bytes.Span, shared.Cluster.Publisher.Sign(statement.Bytes.Span), out VerifiedStatement? verified, out _));
            Assert.True(batches.TryVerifyBody(verified, body.Memory[..bytes.Length], body, out VerifiedBatch? batch, out _));
            journal.Append(batch);
            journal.Flush();
        }

        Assert.True(await PublishAsync(data, topic, "after") < ahead);
        await using BftClient client = shared.Cluster.Connect();
        await using Subscription subscription = await client.SubscribeAsync(topic);
        Assert.Equal(["held back", "after"], (await subscription.ReadAsync(2)).Select(System.Text.Encoding.UTF8.GetString));
    }

    [Fact]
    public async Task P2_a_second_run_at_the_same_time_has_an_incarnation_of_its_own()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        await using BftClient client = shared.Cluster.Connect(data: data.Path);
        await using Publisher one = await client.OpenPublisherAsync(topic);
        await using Publisher other = await client.OpenPublisherAsync(topic);
        await one.PublishAsync(new Message("one"u8.ToArray()), Clients.Deadline);
        await other.PublishAsync(new Message("other"u8.ToArray()), Clients.Deadline);

        Assert.NotEqual(one.Stream!.Incarnation, other.Stream!.Incarnation);
        await using Subscription subscription = await client.SubscribeAsync(topic);
        Assert.Equal(["one", "other"], (await subscription.ReadAsync(2)).Select(System.Text.Encoding.UTF8.GetString).Order(StringComparer.Ordinal));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task P2_a_journal_that_was_cut_many_times_is_short_and_goes_on()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        Message message = new(new byte[1024 * 1024]);
        Incarnation first;
        await using (BftClient client = shared.Cluster.Connect(data: data.Path))
        {
            await using Publisher publisher = await client.OpenPublisherAsync(topic);
            for (int i = 0; i < 60; i++)
            {
                await publisher.PublishAsync(message, Clients.Deadline);
            }

            first = publisher.Stream!.Incarnation;
        }

        long kept = Directory.EnumerateFiles(data.Path, "*", SearchOption.AllDirectories).Sum(file => new FileInfo(file).Length);
        Assert.InRange(kept, 1, 36 * 1024 * 1024);
        Assert.Equal(first, await PublishAsync(data, topic, "after"));
    }

    private Task<Incarnation> PublishAsync(TemporaryFolder data, Topic topic, params string[] texts) => PublishAsync(data, topic, shared.Cluster, texts);

    private static async Task<Incarnation> PublishAsync(TemporaryFolder data, Topic topic, LocalCluster cluster, params string[] texts)
    {
        await using BftClient client = cluster.Connect(data: data.Path);
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        foreach (string text in texts)
        {
            await publisher.PublishAsync(new Message(System.Text.Encoding.UTF8.GetBytes(text)), Clients.Deadline);
        }

        return publisher.Stream!.Incarnation;
    }

    [Fact]
    public async Task P7_the_journal_of_another_topic_is_put_aside_and_reported()
    {
        using TemporaryFolder data = new();
        (Topic own, Topic other) = (Clients.NewTopic(), Clients.NewTopic());
        await PublishAsync(data, other, "one");
        Directory.Move(FolderOf(other), FolderOf(own));

        List<ClientNotice> told = [];
        await using BftClient client = shared.Cluster.Connect(data: data.Path, onNotice: told.Add);
        Assert.Empty(client.Journals.Read(own));

        Assert.Contains("another cluster, key or topic", Assert.Single(told.OfType<JournalTrouble>()).What, StringComparison.Ordinal);
        Assert.Single(Directory.GetDirectories(FolderOf(own), "damaged-*"));

        string FolderOf(Topic topic) =>
            DataFolders.JournalOf(data.Path, shared.Cluster.Committee.Cluster, shared.Cluster.Publisher.PublicKey, topic);
    }

    [Fact]
    public async Task P7_a_damaged_journal_is_put_aside_and_a_new_incarnation_begins()
    {
        using TemporaryFolder data = new();
        Topic topic = Clients.NewTopic();
        Incarnation first = await PublishAsync(data, topic, "one", "two");
        string folder = DataFolders.JournalOf(data.Path, shared.Cluster.Committee.Cluster, shared.Cluster.Publisher.PublicKey, topic);
        string journal = Directory.EnumerateFiles(Path.Combine(folder, "run")).Min(StringComparer.Ordinal)!;
        byte[] bytes = await File.ReadAllBytesAsync(journal);
        bytes[4096 + 40] ^= 1; // the head of a commit that others follow
        await File.WriteAllBytesAsync(journal, bytes);

        List<JournalTrouble> told = [];
        await using BftClient client = shared.Cluster.Connect(data: data.Path, onNotice: notice => told.AddRange(new[] { notice }.OfType<JournalTrouble>()));
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        PublishedMessage third = await publisher.PublishAsync(new Message("three"u8.ToArray()), Clients.Deadline);

        Assert.True(third.Batch.Header.Incarnation > first);
        Assert.Contains(Assert.Single(Directory.GetDirectories(folder, "damaged-*")), Assert.Single(told).What, StringComparison.Ordinal);
    }
}
