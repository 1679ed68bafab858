using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging.Tests;

[Trait("Category", "CI")]
public sealed class DirectoryPurgeTests : DirectoryTest
{
    private const string Progress = "group/mill@acme";

    [Theory]
    [InlineData("mill")]
    [InlineData(null)]
    public async Task A_busy_member_starts_no_purged_job(string? group)
    {
        MessageBus ann = Start("ann");
        await PublishAsync(ann, "running");
        await using Consumer consumer = await Start("ben").OpenConsumerAsync(Jobs, new() { Group = group, MaxAckPending = 4 });
        Job running = await TakeAsync(consumer, "running");
        await PublishAsync(ann, "delayed", new() { DeliverAfter = TimeSpan.FromSeconds(1) });
        await ann.PublishLargeAsync(Jobs, new MemoryStream(new byte[2 << 20]), null, null, Limit);
        await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => PublishAsync(ann, new string('x', 100_000))));

        await PurgeAsync(Jobs);
        await UntilAsync(() => Notices.OfType<TopicPurged>().Any());
        await running.NakAsync();
        await PublishAsync(ann, "new", new() { DeliverAfter = TimeSpan.FromSeconds(1) });

        await TakeAsync(consumer, "new");
        Assert.Empty(Notices.OfType<SlotsSkipped>());
    }

    [Fact]
    public async Task A_purge_frees_a_full_channel_and_the_lag_and_cancels_a_retry()
    {
        MessageBus ann = Start("ann");
        GroupAdmin admin = new(ann, "mill");
        await using BoundedChannel channel =
            ann.CreateChannel(await ann.Client.OpenPublisherAsync(new Topic(Jobs), null, Limit), "mill", 1);
        await channel.WriteAsync(Text("bad"), Limit);
        await ann.ConsumeAsync(Jobs, (job, _) => job.TermAsync("broken"), Mill with { StopAfter = 1 }, Limit);
        Assert.Single((await admin.RetryAllDeadLettersAsync(null, Limit)).Handled);
        await (await channel.WriteAsync(Text("old"), Limit)).Certified;
        Task<PublishTicket> waiting = channel.WriteAsync(Text("new"), Limit).AsTask();

        await PurgeAsync(Jobs);
        await (await waiting).Certified;

        await UntilAsync(async () => (await admin.GetStatusAsync(Jobs, Limit)).Topics[0].Open == 1);
        await using Consumer consumer = await Start("ben").OpenConsumerAsync(Jobs, Mill);
        await TakeAsync(consumer, "new");
        await SnapshotAsync(
            ann, record => !record.Sections.SelectMany(one => one.Marks).Any(job => job.Value.Origin is not null));
    }

    [Fact]
    public async Task Snapshots_lose_what_was_purged_or_removed_while_no_member_ran_and_keep_the_rest()
    {
        MessageBus ann = Start("ann");
        string[] topics = [Jobs, "acme/gone", "acme/kept"];
        await ChangeAsync(edit => Array.ForEach(topics[1..], topic => edit.SetTopic(new DirectoryTopic(topic, ["*"], ["*"]))));
        await PurgeAsync("acme/kept");
        List<StreamKey> streams = [];
        foreach (string topic in topics)
        {
            streams.Add(StreamKey.Of((await PublishAsync(ann, "job", null, topic)).MessagePosition.Stream));
            await ann.ConsumeAsync(topic, (job, _) => job.TermAsync("broken"), Mill with { StopAfter = 1 }, Limit);
        }

        DeadLetter dropped = (await new GroupAdmin(ann, "mill").DropAllDeadLettersAsync(Jobs, Limit)).Handled.Single();
        await ChangeAsync(edit =>
        {
            edit.PurgeTopic(Jobs);
            edit.RemoveTopic("acme/gone");
            edit.RemoveTopic("acme/kept", keepMessages: true);
        });

        await using Consumer consumer = await Start("ben").OpenConsumerAsync(Jobs, Mill);
        await SnapshotAsync(ann, record => record.Sections.Count == 2 && record.Sections.SelectMany(one => one.Finished)
            .Select(range => range.Stream).ToHashSet().SetEquals([streams[2], StreamKey.Of(dropped.Position.Stream)]));
    }

    [Fact]
    public async Task The_file_of_a_consumer_without_a_group_loses_purged_progress()
    {
        MessageBus ann = Start("ann");
        await PublishAsync(ann, "job");
        await ann.ConsumeAsync(Jobs, (_, _) => Task.CompletedTask, new() { StopAfter = 1 }, Limit);
        await PurgeAsync(Jobs);

        await using Consumer consumer = await ann.OpenConsumerAsync(Jobs);
        await UntilAsync(() => ProgressFile.Read(ann.FolderFor("consumers", new Topic(Jobs), "consume"), new Topic(Jobs))
            .All(bytes => !RecordOf(bytes).Sections.SelectMany(one => one.Finished).Any()));
    }

    [Fact]
    public async Task A_running_member_outlasts_a_purge_of_its_progress_and_stops_when_its_group_is_removed()
    {
        (MessageBus ann, MessageBus ben) = (Start("ann"), Start("ben"));
        await PublishAsync(ann, "one");
        await using (Consumer first = await ben.OpenConsumerAsync(Jobs, Mill))
        {
            await (await TakeAsync(first, "one")).AckAsync(Limit);
            await PurgeAsync(Progress);
            await SnapshotAsync(ann, _ => true);
            await PublishAsync(ann, "two");
            await (await TakeAsync(first, "two")).AckAsync(Limit);
        }

        await PublishAsync(ann, "three");
        await using Consumer second = await ann.OpenConsumerAsync(Jobs, Mill);
        await (await TakeAsync(second, "three")).AckAsync(Limit);
        await ChangeAsync(edit => edit.RemoveGroup("mill"));
        await Assert.ThrowsAnyAsync<BftException>(() => second.FetchAsync(1, Limit));
    }

    [Fact]
    public async Task A_table_drops_purged_values_and_their_writer_does_not_publish_them_again()
    {
        const string Name = "acme/table";
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Name, ["*"], ["*"]) { RetainAge = TimeSpan.FromSeconds(10) }));
        (MessageBus ann, MessageBus ben) = (Start("ann"), Start("ben"));
        await ann.PutAsync(Name, "old", Text("old"), Limit);
        await using LastValueTable table = await ben.OpenTableAsync(Name, Limit);
        await RoundEndsAsync();
        Task<ReceivedMessage> deletion = table.WatchAsync(Limit).FirstAsync(one => one.Envelope.IsDelete, Limit).AsTask();

        await PurgeAsync(Name);
        Assert.Equal("old"u8.ToArray(), (await deletion).Key.ToArray());
        await ann.PutAsync(Name, "new", Text("new"), Limit);
        await RoundEndsAsync();

        await using LastValueTable later = await ben.OpenTableAsync(Name, Limit);
        Assert.Equal("new", Assert.Single(later.Entries).GetText());
        Assert.Null(table.Get("old"));

        async Task RoundEndsAsync()
        {
            await using Subscription marks = await ben.Client.SubscribeAsync(new Topic(Name), null, Limit);
            await marks.FirstAsync(one => MessageDecoder.DecodeWhole(ben, one).Envelope.Round == TableWriter.RoundEnd, Limit);
        }
    }

    [Fact]
    public async Task A_cursor_loses_its_parts_and_ids_once()
    {
        MessageBus ann = Start("ann");
        (ReadOptions options, SendOptions id) =
            (new() { CursorName = "c", DuplicateWindow = 10, UntilEnd = true }, new() { MsgId = "7" });
        await PublishAsync(ann, "order", id);
        await ann.Publishers.PublishAsync(new Topic(Jobs), new Envelope { Transfer = "t", Part = 0 }.Wrap(Text("part")), Limit);
        Assert.Single(await AckAllAsync(ann.ReadAsync(Jobs, options, Limit)));
        string spool = ann.FolderFor("spool", new Topic(Jobs), "c");
        Assert.Single(Directory.GetDirectories(spool));

        await PurgeAsync(Jobs);
        await PublishAsync(ann, "order", id);
        Assert.Single(await AckAllAsync(ann.ReadAsync(Jobs, options, Limit)));
        Assert.Empty(Directory.GetDirectories(spool));

        await PublishAsync(ann, "order", id);
        Assert.Empty(await AckAllAsync(ann.ReadAsync(Jobs, options, Limit)));
    }

    [Fact]
    public async Task Nothing_waits_for_a_purged_head_or_position()
    {
        MessageBus ann = Start("ann");
        MessagePosition job = (await PublishAsync(ann, "job")).MessagePosition;
        Cursor head = await ann.Client.GetHeadAsync(new Topic(Jobs), Limit);
        await PurgeAsync(Jobs);

        await ann.Client.FollowAsync(head.Topic, new() { KnownEnd = head }, Limit).FirstAsync(next => next.IsKnownEndReached, Limit);
        TaskCompletionSource reached = new();
        await ann.Client.ReachAsync(head, reached.Task, _ => reached.TrySetResult(), Limit);
        Assert.Equal(
            [job], await new MessageFetcher(new TopicStreams(ann.Client, head.Topic)).FetchAsync([job], _ => { }, Limit));
    }

    [Fact]
    public async Task A_follower_gets_the_known_end_and_a_purge_between_the_batches()
    {
        MessageBus ann = Start("ann");
        await PublishAsync(ann, "old");
        Cursor head = await ann.Client.GetHeadAsync(new Topic(Jobs), Limit);
        List<string> seen = [];
        await foreach (TopicEvent next in ann.Client.FollowAsync(head.Topic, new() { KnownEnd = head }, Limit))
        {
            seen.Add(next.Batch is { } batch ? MessageDecoder.DecodeWhole(ann, batch[0]).GetText() : next.Purge is null ? "end" : "purge");
            if (next.IsKnownEndReached)
            {
                await PurgeAsync(Jobs);
                await PublishAsync(ann, "new");
            }
            else if (seen[^1] == "new")
            {
                break;
            }
        }

        Assert.Equal(["old", "end", "purge", "new"], seen.Distinct());
    }

    [Fact]
    public async Task A_bus_keeps_no_publisher_and_no_journal_for_a_removed_mailbox_or_topic()
    {
        MessageBus ann = Start("ann");
        await ann.SendAsync("ben", Text("hello"), null, Limit);
        await PublishAsync(ann, "job");
        string journals = Path.Combine(ann.Client.DataDirectory!, "journal");
        Assert.Equal(2, Directory.GetDirectories(journals).Length);

        await ChangeAsync(edit => edit.RemoveClient("ben"));
        await ChangeAsync(edit => edit.RemoveTopic("acme/open/*"));
        await ann.Client.Directory.RefreshAsync(Limit);

        await UntilAsync(() => Directory.GetDirectories(journals).Length == 0);
    }

    [Fact]
    public async Task An_open_table_loses_its_values_when_its_topic_is_removed()
    {
        MessageBus ann = Start("ann");
        await ann.PutAsync(Jobs, "key", Text("value"), Limit);
        await using LastValueTable table = await ann.OpenTableAsync(Jobs, Limit);
        await using IAsyncEnumerator<ReceivedMessage> watching = table.WatchAsync(Limit).GetAsyncEnumerator(Limit);
        Assert.True(await watching.MoveNextAsync());

        await ChangeAsync(edit => edit.RemoveTopic("acme/open/*"));

        Assert.True(await watching.MoveNextAsync() && watching.Current.Envelope.IsDelete);
        await Assert.ThrowsAsync<SubscriptionRefusedException>(() => watching.MoveNextAsync().AsTask());
        Assert.Equal((0, false), (table.Entries.Count, table.IsComplete));
    }

    private static ProgressRecord RecordOf(ReadOnlyMemory<byte> payload)
    {
        RecordPart part = RecordCodec.TryParsePart(payload)!.Value;
        return RecordCodec.TryParse(part.Bytes.ToArray(), part.IsCompressed, term: 0)!;
    }

    private async Task SnapshotAsync(MessageBus bus, Predicate<ProgressRecord> isWanted) =>
        await bus.ReadAsync(Progress, null, Limit)
        .Where(message => Watermark.TryParse(message.Payload) is null)
        .FirstAsync(message => RecordOf(message.Payload) is { Snapshot: not null } record && isWanted(record), Limit);
}
