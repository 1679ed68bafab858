using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client.Tests;

public sealed class PurgeTests : DirectoryCluster
{
    private static readonly Topic Orders = new("acme/orders");

    [Fact]
    public async Task X5_a_running_publisher_and_reader_go_on_through_purges_with_one_notice_each()
    {
        BftClient alice = await AddAsync("alice@acme");
        await OpenAsync(Orders.Name);
        await using Publisher publisher = await alice.OpenPublisherAsync(Orders, null, Token);
        await using Subscription subscription = await alice.SubscribeAsync(Orders, null, Token);
        await using IAsyncEnumerator<Delivery> reading = subscription.GetAsyncEnumerator(Token);
        for (int round = 0; round < 3; round++)
        {
            await (round == 0 ? Task.CompletedTask : PurgeAsync());
            await publisher.PublishAsync(new Message(new[] { (byte)('0' + round) }), Token);
            Assert.True(await reading.MoveNextAsync());
            Assert.Equal('0' + round, reading.Current.Message.Payload.Span[0]);
        }

        Assert.Equal(["2"], await ReadAsync(alice, Orders.Name));
        Assert.Equal(["admin@acme", "admin@acme"], NoticesOf<TopicPurged>(alice).Select(purge => purge.Admin));
        Assert.Equal(Acme.LastPurgeOf(Orders)!.Counter, Acme.Cluster.Directory.ClosedUpTo(Orders));
    }

    [Fact]
    public async Task X6_a_saved_cursor_shrinks_and_a_journal_is_not_taken_for_a_lost_cluster()
    {
        BftClient alice = await AddAsync("alice@acme");
        await OpenAsync(Orders.Name);
        await PublishAsync(alice, Orders.Name, "old");
        Assert.Equal(["old"], await ReadAsync(alice, Orders.Name, new() { CursorName = "c", UntilEnd = true }));
        await PurgeAsync();
        await RestartAsync();
        await PublishAsync(alice, Orders.Name, "new");

        TaskCompletionSource shrunk = new(TaskCreationOptions.RunContinuationsAsynchronously);
        SubscriptionOptions options =
            new() { CursorName = "c", OnPurged = purge => _ = purge.Streams.Count > 0 && shrunk.TrySetResult() };
        Subscription subscription = await alice.SubscribeAsync(Orders, options, Token);
        Task<int> reading = subscription.CountAsync(Token).AsTask();
        await shrunk.Task.WaitAsync(Token);
        await subscription.DisposeAsync();
        await reading;

        Assert.Empty(alice.Cursors.Read(Orders, "c")!.Positions);
        Assert.Equal(["new"], await ReadAsync(alice, Orders.Name, new() { CursorName = "c", UntilEnd = true }));
        Assert.Single(NoticesOf<TopicPurged>(alice));
        Assert.DoesNotContain(NoticesOf<IncarnationOpened>(alice), opened => opened.IsAfterReset);
    }

    [Fact]
    public async Task X6_a_reader_does_not_wait_for_an_end_that_was_purged()
    {
        BftClient alice = await AddAsync("alice@acme");
        await OpenAsync(Orders.Name);
        await PublishAsync(alice, Orders.Name, "old");
        Cursor end = await alice.GetHeadAsync(Orders, Token);
        await PurgeAsync();

        Assert.Empty(await ReadAsync(alice, Orders.Name, new() { Until = end, KnownEnd = end }));
        Assert.Single(NoticesOf<TopicPurged>(alice));
    }

    [Fact]
    public async Task X2_removing_a_prefix_frees_the_disk_and_spares_a_topic_with_its_own_entry()
    {
        await OpenAsync("acme/*");
        await OpenAsync(Orders.Name);
        await PublishAsync(Acme, Orders.Name, "kept");
        await PublishAsync(Acme, "acme/bulk", [.. Enumerable.Repeat(new string('x', 1_000_000), 12)]);

        DirectoryResult result = await ChangeAsync(edit => edit.RemoveTopic("acme/*"));

        Assert.Equal("acme/bulk", Assert.Single(result.Purged).Topic.Name);
        await UntilAsync(() => Task.FromResult(Enumerable.Range(0, 4).All(witness => !HasBulk(witness))));
        await RestartAsync();
        Assert.Equal(Orders, Assert.Single((await Acme.GetTopicsAsync(cancellationToken: Token)).Topics).Topic);
        Assert.Equal(["kept"], await ReadAsync(Acme, Orders.Name));

        bool HasBulk(int witness) => Directory.GetFiles(Cluster.DataDirectoryOf(witness), "*.journal").Any(file =>
        {
            try
            {
                return File.ReadAllBytes(file).AsSpan().IndexOf("xxxxxxxxxxxxxxxx"u8) >= 0;
            }
            catch (FileNotFoundException)
            {
                return false;
            }
        });
    }

    [Fact]
    public async Task X3_a_witness_that_missed_a_purge_follows_its_peers_although_the_admin_is_gone()
    {
        BftClient listed = Cluster.Connect("listed");
        await PublishAsync(listed, Orders.Name, "old");
        await UntilAsync(async () => await HoldersAsync() == 4);
        await Cluster.StopWitnessAsync(3);
        await PurgeAsync();

        await RestartAsync(
            text => text.Replace(Acme.Identity.ToString(), Connect().Identity.ToString(), StringComparison.Ordinal));

        await UntilAsync(async () => await HoldersAsync() == 0);
        await UntilAsync(async () => (await listed.GetStatusAsync(Token)).All(one => one.Status?.Load.BehindBatches == 0));
        Assert.Empty(await ReadAsync(listed, Orders.Name));

        async Task<int> HoldersAsync() => (await listed.GetStatusAsync(Token))
            .Count(one => one.Status?.Streams.Any(stream => stream.Topic == Orders) != false);
    }

    [Fact]
    public async Task X1_repeating_an_interrupted_removal_deletes_the_messages_and_nobody_else_can_read_them_meanwhile()
    {
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Orders.Name, ["admin"], ["admin"])));
        await PublishAsync(Acme, Orders.Name, "secret");
        DirectoryEdit interrupted = await Acme.Directory.EditAsync(Token);
        interrupted.RemoveTopic(Orders.Name);
        await PublishRawAsync(Acme, "acme", [.. interrupted.Records.ToSteps().Revoking.Select(record => record.Entry)]);
        await UntilAsync(async () => !(await Acme.Directory.RefreshAsync(Token)).MayRead(Orders, Acme.Identity));
        BftClient listed = Cluster.Connect("listed");
        await Assert.ThrowsAsync<SubscriptionRefusedException>(() => ReadAsync(listed, Orders.Name));

        Assert.Single((await ChangeAsync(edit => edit.RemoveTopic(Orders.Name))).Purged);

        await Assert.ThrowsAsync<PublishRefusedException>(() => PublishAsync(Acme, Orders.Name, "next secret"));
        await OpenAsync(Orders.Name);
        Assert.Empty(await ReadAsync(listed, Orders.Name));
    }

    [Fact]
    public async Task The_next_owner_of_a_name_gets_no_mail_that_an_interrupted_removal_has_left()
    {
        await AddAsync("dan@acme");
        await PublishAsync(Globex, "inbox/dan@acme", "secret");
        await PublishRawAsync(Acme, "acme", new Removal(EntryKind.Client, "dan@acme"));
        await UntilAsync(async () => !(await Acme.Directory.RefreshAsync(Token)).Directory.Clients.Any());

        Assert.Empty(await ReadAsync(await AddAsync("dan@acme"), "inbox/dan@acme"));
    }

    [Fact]
    public async Task X1_a_late_purge_spares_what_was_published_after_its_closing_even_by_a_slow_clock()
    {
        BftClient running = Cluster.Connect("listed"), restarted = await AddAsync("alice@acme");
        await OpenAsync(Orders.Name);
        await using Publisher publisher = await running.OpenPublisherAsync(Orders, null, Token);
        await publisher.PublishAsync(new Message("old 1"u8.ToArray()), Token);
        await PublishAsync(restarted, Orders.Name, "old 2");
        ulong counter = (ulong)DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeMilliseconds();
        await CompleteAsync(new DirectoryChange("acme", 0, [new(new TopicClosing(Orders.Name), counter)]));

        await publisher.PublishAsync(new Message("new 1"u8.ToArray()), Token);
        await PublishAsync(restarted, Orders.Name, "new 2");
        await UntilAsync(async () => (await ReadAsync(running, Orders.Name)).Length == 4);
        List<DirectoryRecord> purges = [new(new TopicPurge(Orders.Name), counter)];
        PurgeConsent consent =
            await DirectoryCalls.CollectConsentAsync(Acme.Committees, await Acme.Directory.EditAsync(Token), purges, Token);
        await CompleteAsync(new DirectoryChange("acme", 0, purges) { Consent = consent });

        await UntilAsync(async () => !(await ReadAsync(running, Orders.Name)).Contains("old 1"));
        Assert.Equal(["new 1", "new 2"], (await ReadAsync(running, Orders.Name)).Order());

        async Task CompleteAsync(DirectoryChange change)
        {
            await PublishRawAsync(Acme, change);
            await UntilAsync(async () =>
                (await Acme.Directory.RefreshAsync(Token)).Directory.EntriesOf("acme")!.Entries.Contains(change.Records[0].Entry));
            await ChangeAsync(_ => { });
        }
    }

    [Fact]
    public async Task X6_a_cursor_that_reads_to_the_end_of_an_empty_topic_hears_of_the_purge_once()
    {
        BftClient alice = await AddAsync("alice@acme");
        SubscriptionOptions options = new() { CursorName = "c", UntilEnd = true };
        await OpenAsync(Orders.Name);
        await PublishAsync(alice, Orders.Name, "read");
        await ReadAsync(alice, Orders.Name, options);
        await PurgeAsync();

        Assert.Empty(await ReadAsync(alice, Orders.Name, options));

        Assert.Single(NoticesOf<TopicPurged>(alice));
        await UntilAsync(async () =>
            await ReadAsync(alice, Orders.Name, options) is [] && alice.Cursors.Read(Orders, "c")!.Positions.Count == 0);
        Assert.Single(NoticesOf<TopicPurged>(alice));
    }

    private Task<DirectoryResult> PurgeAsync() => ChangeAsync(edit => edit.PurgeTopic(Orders.Name));
}
