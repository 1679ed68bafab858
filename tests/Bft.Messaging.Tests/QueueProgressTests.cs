using System.Collections.Concurrent;
using System.Globalization;
using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

/// <summary>What a consumer has finished or put off stays so, whatever is open before it and whatever retention deletes.</summary>
public sealed class QueueProgressTests : ClusterTest
{
    private static readonly ConsumeOptions Workers = new() { Group = "workers" };

    protected override TestClusterOptions Options => new()
    {
        Topics = ["group/small: {publish: ['*'], read: ['*'], retainBytes: 20000}", "short: {publish: ['*'], read: ['*'], retainAge: 2s}"],
    };

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_member_without_work_stops_quietly_while_the_cluster_is_down()
    {
        Consumer idle = await Cluster.CreateBus("alice").OpenConsumerAsync("jobs", Workers);
        GroupAdmin admin = new(Cluster.CreateBus("bob"), "workers");
        while (!(await admin.GetStatusAsync("jobs", Limit)).Topics.Any(topic => topic.Members.Count > 0))
        {
            await Task.Delay(100, Limit);
        }

        await Task.WhenAll(Cluster.StopWitnessAsync(0), Cluster.StopWitnessAsync(1));

        Assert.Null(await Record.ExceptionAsync(() => idle.DisposeAsync().AsTask()));
    }

    [Theory]
    [InlineData("workers")]
    [InlineData(null)]
    public async Task Acknowledgements_above_a_delayed_job_and_the_delay_outlast_a_restart(string? group)
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await PublishAsync("jobs", 1000);
        await foreach (Job job in bus.ConsumeAsync("jobs", new() { Group = group, StopAfter = 1000 }, Limit))
        {
            await (job.GetText() == "0" ? job.NakAsync(TimeSpan.FromHours(1)) : job.AckAsync());
        }

        await bus.PublishAsync("jobs", Text("new"));

        Assert.Equal("new", (await bus.ConsumeAsync("jobs", new() { Group = group }, Limit).FirstAsync(Limit)).GetText());
    }

    [Fact]
    public async Task A_delayed_job_is_fetched_again_when_it_is_due_and_holds_up_no_job_with_its_key()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await using Consumer consumer = await bus.OpenConsumerAsync("jobs", Workers);
        await bus.PublishAsync("jobs", Text("never", "k"), new() { DeliverAfter = TimeSpan.FromDays(1) });
        await bus.PublishAsync("jobs", Text("now", "k"));
        Job now = (await consumer.FetchAsync(1, Limit))[0];
        await now.AckAsync();
        await bus.PublishAsync("jobs", Text("later", "k"), new() { DeliverAfter = TimeSpan.FromSeconds(6) });

        Job later = (await consumer.FetchAsync(1, Limit))[0];

        Assert.Equal(("now", "later", 1), (now.GetText(), later.GetText(), later.DeliveryCount));
        Assert.True(DateTimeOffset.UtcNow >= later.Envelope.Due);
    }

    [Fact]
    public async Task Half_of_a_large_job_holds_up_nothing_and_a_whole_one_arrives_again_after_a_nak()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await using (Publisher half = await bus.Client.OpenPublisherAsync("jobs"))
        {
            await half.PublishAsync(new Envelope { Transfer = "given up", Part = 0 }.Wrap(Text("half", "k")), Limit);
        }

        byte[] content = new byte[2_500_000];
        new Random(1).NextBytes(content);
        await bus.PublishLargeAsync("jobs", new MemoryStream(content), new() { Key = "k" }, cancellationToken: Limit);
        await foreach (Job job in bus.ConsumeAsync("jobs", Workers with { StopAfter = 2 }, Limit))
        {
            using MemoryStream read = new();
            await job.OpenRead().CopyToAsync(read, Limit);
            Assert.Equal(content, read.ToArray());
            await (job.DeliveryCount == 1 ? job.NakAsync(TimeSpan.FromMilliseconds(100)) : job.AckAsync());
        }

        await bus.PublishAsync("jobs", Text("new", "k"));

        Assert.Equal("new", (await bus.ConsumeAsync("jobs", Workers).FirstAsync(Limit)).GetText());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task The_workers_of_one_topic_keep_the_progress_in_another_from_retention()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        ConsumeOptions small = new() { Group = "small", MaxAckPending = 1 };
        await PublishAsync("invoices", 5);
        await bus.ConsumeAsync("invoices", (_, _) => Task.CompletedTask, small with { StopAfter = 5 }, Limit);
        while (!await IsCutAsync(bus))
        {
            await PublishAsync("thumbnails", 100);
            await bus.ConsumeAsync("thumbnails", (_, _) => Task.CompletedTask, small with { StopAfter = 100 }, Limit);
        }

        await bus.PublishAsync("invoices", Text("new"));

        Assert.Equal("new", (await bus.ConsumeAsync("invoices", small).FirstAsync(Limit)).GetText());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_group_whose_progress_was_pushed_out_stops_and_reports_the_records_that_it_cannot_read()
    {
        ConcurrentQueue<BusNotice> notices = [];
        MessageBus bus = Cluster.CreateBus("alice", new() { OnNotice = notices.Enqueue });
        await PublishAsync("jobs", 1);
        await bus.ConsumeAsync("jobs", (_, _) => Task.CompletedTask, new() { Group = "small", StopAfter = 1 }, Limit);
        Task deleted = bus.Client.UntilDeletedAsync(
            stream => stream.Topic.Name == "group/small" && stream.Publisher == bus.Client.Identity, Limit);
        for (int junk = 0; junk < 8 || !deleted.IsCompleted; junk++)
        {
            await Cluster.CreateBus("bob").PublishAsync("group/small", new Message(RandomBytes(junk)), cancellationToken: Limit);
        }

        MessagingStateException stopped = await Assert.ThrowsAsync<MessagingStateException>(
            async () => await bus.ConsumeAsync("jobs", new() { Group = "small" }, Limit).FirstAsync(Limit));

        Assert.Contains("bft group reset", stopped.Message, StringComparison.Ordinal);
        Assert.Contains(notices, notice => notice.Kind == BusNoticeKind.MalformedRecord && notice.Description.Contains("'bob'", StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Expired_jobs_and_a_delayed_job_that_retention_deleted_are_reported()
    {
        ConcurrentQueue<BusNotice> notices = [];
        MessageBus bus = Cluster.CreateBus("alice", new() { OnNotice = notices.Enqueue });
        await using Consumer consumer = await bus.OpenConsumerAsync("short", Workers with { AllowGaps = true });
        Task<IReadOnlyList<Job>> next = consumer.FetchAsync(1, Limit);
        await using Publisher publisher = await bus.Client.OpenPublisherAsync("short");
        await publisher.PublishAsync(new Envelope { Due = DateTimeOffset.UtcNow.AddSeconds(12) }.Wrap(Text("deleted")), Limit);
        while (!notices.Any(notice => notice.Kind == BusNoticeKind.Deleted) || !notices.Any(notice => notice.Kind == BusNoticeKind.Expired))
        {
            await bus.PublishAsync("short", Text("expired"), new() { TimeToLive = TimeSpan.FromTicks(1) }, Limit);
            await Task.Delay(500, Limit);
            Assert.False(next.IsCompleted);
        }
    }

    [Fact]
    public async Task A_consumer_without_a_group_refuses_the_progress_of_another_topic()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await PublishAsync("jobs", 1);
        await bus.ConsumeAsync("jobs", (_, _) => Task.CompletedTask, new() { StopAfter = 1 }, Limit);
        Directory.Move(bus.FolderFor("consumers", new("jobs"), "consume"), bus.FolderFor("consumers", new("other"), "consume"));

        MessagingStateException refusal = await Assert.ThrowsAsync<MessagingStateException>(() => bus.OpenConsumerAsync("other"));

        Assert.Contains("belongs to another topic", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_consumer_without_a_group_ignores_a_torn_last_change_and_refuses_other_damage()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await PublishAsync("jobs", 4);
        await bus.ConsumeAsync("jobs", (_, _) => Task.CompletedTask, new() { StopAfter = 3, MaxAckPending = 1 }, Limit);
        string changes = Directory.GetFiles(bus.Client.DataDirectory!, "changes", SearchOption.AllDirectories).Single();
        byte[] saved = await File.ReadAllBytesAsync(changes, Limit);

        await File.WriteAllBytesAsync(changes, [.. saved[..40], (byte)(saved[40] ^ 1), .. saved[41..]], Limit);
        await Assert.ThrowsAsync<MessagingStateException>(() => bus.OpenConsumerAsync("jobs"));
        await File.WriteAllBytesAsync(changes, [.. saved, .. saved[..50]], Limit);

        Assert.Equal("3", (await bus.ConsumeAsync("jobs").FirstAsync(Limit)).GetText());
    }

    private static byte[] RandomBytes(int seed)
    {
        byte[] bytes = new byte[8000];
        new Random(seed).NextBytes(bytes.AsSpan(1));
        return bytes;
    }

    /// <summary>Tells whether retention has deleted the beginning of the first client's records.</summary>
    private async Task<bool> IsCutAsync(MessageBus bus) => (await bus.Client.GetStreamsAsync(new("group/small"), cancellationToken: Limit))
        .Any(stream => stream.Publisher == bus.Client.Identity && (stream.Start.Value > 20 || stream.Messages == 0));

    private async Task PublishAsync(string topic, int count)
    {
        await using Publisher publisher = await Cluster.Connect("carol").OpenPublisherAsync(topic);
        for (int number = 0; number < count; number++)
        {
            await publisher.SendAsync(Text(number.ToString(CultureInfo.InvariantCulture)), Limit);
        }

        await publisher.FlushAsync(Limit);
    }
}
