using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Client.Tests;

[Trait("Category", "CI")]
public sealed class ClientDiskTests : DirectoryCluster
{
    [Fact]
    public async Task Only_the_journal_of_a_topic_that_was_removed_with_its_messages_is_deleted()
    {
        BftClient writer = Cluster.Connect("listed");
        string[] topics = ["acme/gone/1", "acme/spared", "acme/purged"];
        await ChangeAsync(edit => Array.ForEach(["acme/gone/*", .. topics[1..]], name => edit.SetTopic(new(name, ["*"], ["*"]))));
        await Task.WhenAll(topics.Select(topic => PublishAsync(writer, topic, "old")));

        await ChangeAsync(edit => Array.ForEach(topics[1..], edit.PurgeTopic));
        await ChangeAsync(edit => edit.RemoveTopic("acme/spared", keepMessages: true));
        await RemoveAsync(writer, "acme/gone/*");

        Assert.Equal([false, true, true], topics.Select(topic => Directory.Exists(JournalOf(writer, topic))));
    }

    [Fact]
    public async Task A_journal_stays_while_it_is_open_and_after_it_has_a_new_stream()
    {
        BftClient writer = Cluster.Connect("listed");
        await OpenAsync("acme/*");
        await using Publisher publisher = await writer.OpenPublisherAsync(new Topic("acme/a"), null, Token);
        await publisher.PublishAsync("old", Token);

        await RemoveAsync(writer, "acme/*");
        Assert.True(Directory.Exists(JournalOf(writer, "acme/a")));
        await publisher.DisposeAsync();
        await writer.RemovedJournals.Swept;
        Assert.False(Directory.Exists(JournalOf(writer, "acme/a")));

        await PublishAsync(writer, "acme/a", "one");
        await PublishAsync(writer, "acme/a", "two");
        Assert.Equal(["one", "two"], await ReadAsync(writer, "acme/a"));
        Assert.Single((await writer.GetHeadAsync(new Topic("acme/a"), Token)).Positions);
    }

    [Theory]
    [InlineData("acme/a", false)]
    [InlineData("inbox/alice@acme", true)]
    [InlineData("group/mill@acme", true)]
    [Trait("Category", "Long")]
    public async Task An_uncertified_message_outlasts_a_removal_except_in_a_mailbox_or_group(string topic, bool drops)
    {
        BftClient writer = await AddAsync("alice@acme");
        await OpenAsync(topic);
        await using (Publisher publisher =
            await writer.OpenPublisherAsync(new Topic(topic), new() { DisposeTimeout = TimeSpan.FromSeconds(2) }, Token))
        {
            await publisher.PublishAsync("old", Token);
            await Task.WhenAll(Enumerable.Range(0, 4).Select(Cluster.StopWitnessAsync));
            await publisher.SendAsync(new Message("waiting"u8.ToArray()), Token);
        }

        await RestartAsync();
        await ChangeAsync(edit => edit.PurgeTopic(topic));
        await RemoveAsync(writer, topic);
        await OpenAsync(topic);
        await PublishAsync(writer, topic, "new");

        Assert.Equal(drops ? ["new"] : ["waiting", "new"], await ReadAsync(writer, topic));
        Assert.Equal(drops, NoticesOf<JournalTrouble>(writer).Any());
    }

    [Fact]
    public async Task X5_the_new_owner_of_a_mailbox_that_was_empty_gets_no_mail_of_the_old_one()
    {
        const string Inbox = "inbox/bob@acme";
        await AddAsync("bob@acme");
        BftClient writer = await AddAsync("alice@acme");
        await using (Publisher publisher =
            await writer.OpenPublisherAsync(new Topic(Inbox), new() { DisposeTimeout = TimeSpan.FromSeconds(2) }, Token))
        {
            while (!NoticesOf<IncarnationOpened>(writer).Any())
            {
                await Task.Delay(20, Token);
            }

            await Task.WhenAll(Enumerable.Range(0, 4).Select(Cluster.StopWitnessAsync));
            await publisher.SendAsync(new Message("old"u8.ToArray()), Token);
        }

        await RestartAsync();
        await ChangeAsync(edit => edit.RemoveClient("bob"));
        BftClient successor = await AddAsync("bob@acme");
        await PublishAsync(writer, Inbox, "new");

        Assert.Equal(["new"], await ReadAsync(successor, Inbox));
        Assert.Single(NoticesOf<JournalTrouble>(writer));
    }

    [Fact]
    public async Task A_publisher_gets_its_journal_although_deletions_run_at_the_same_time()
    {
        BftClient writer = Connect();
        string folder = JournalOf(writer, "acme/a");
        StreamHeader own = new(writer.Cluster.Committee.Cluster, writer.Identity, new Topic("acme/a"), default);
        for (int round = 0; round < 100; round++)
        {
            Task deleting = Task.Run(() => PublisherFolder.DeleteIfSpent(folder, default, 1), Token);
            Thread.SpinWait(round * 500);
            using PublisherFolder? opened = PublisherFolder.TryOpen(folder, own, Assert.Fail);
            await deleting;

            Assert.NotNull(opened);
            Assert.Null(PublisherFolder.TryOpen(folder, own, Assert.Fail));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Small_batches_and_frequent_starts_do_not_pile_up()
    {
        BftClient writer = Cluster.Connect("listed");
        await PublishAsync(writer, "acme/a", [.. Enumerable.Repeat("x", 600)]);
        for (int run = 0; run < 24; run++)
        {
            await ReadAsync(writer, "acme/b", new() { CursorName = "c", UntilEnd = true });
            await PublishAsync(writer, "acme/b", "x");
        }

        StreamHeader own = new(writer.Cluster.Committee.Cluster, writer.Identity, new Topic("acme/a"), default);
        using PublisherFolder folder = PublisherFolder.TryOpen(JournalOf(writer, "acme/a"), own, Assert.Fail)!;
        Assert.InRange(folder.Journal.Found.BatchCount, 1, 100);
        string cursors = Path.Combine(writer.DataDirectory!, "cursors");
        Assert.InRange(Directory.GetFiles(cursors, "*.journal", SearchOption.AllDirectories).Length, 1, 17);
    }

    [Fact]
    public async Task X5_a_purged_message_does_not_return_from_the_journal_of_an_idle_publisher_that_was_killed()
    {
        BftClient writer = Cluster.Connect("listed");
        string journal = Path.Combine(JournalOf(writer, "acme/a"), "run"), killed = journal + "-killed";
        await using (Publisher publisher = await writer.OpenPublisherAsync(new Topic("acme/a"), null, Token))
        {
            await publisher.PublishAsync("old", Token);
            await UntilAsync(() => Task.FromResult(CopyHasCertificate()));
        }

        Directory.Delete(journal, recursive: true);
        Directory.Move(killed, journal);
        await ChangeAsync(edit => edit.PurgeTopic("acme/a"));
        await PublishAsync(writer, "acme/a", "new");

        Assert.Equal(["new"], await ReadAsync(writer, "acme/a"));

        bool CopyHasCertificate()
        {
            Array.ForEach(Directory.CreateDirectory(killed).GetFiles(), file => file.Delete());
            Array.ForEach(Directory.GetFiles(journal), file => File.Copy(file, Path.Combine(killed, Path.GetFileName(file))));
            using PublisherJournal copy =
                PublisherJournal.Open(FileDisk.At(killed), JournalId.FromRandom(Guid.NewGuid().ToByteArray()));
            return copy.Found.IsSpent(writer.Cluster.Committee.Cluster, ulong.MaxValue);
        }
    }

    private static string JournalOf(BftClient client, string topic) =>
        DataFolders.JournalOf(client.DataDirectory!, client.Cluster.Committee.Cluster, client.Identity, new Topic(topic));

    private async Task RemoveAsync(BftClient client, string pattern)
    {
        await ChangeAsync(edit => edit.RemoveTopic(pattern));
        await client.Directory.RefreshAsync(Token);
        await client.RemovedJournals.Swept;
    }
}
