using System.Collections.Concurrent;
using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

/// <summary>Workers that drop duplicates, or take only some subjects.</summary>
public sealed class JobFilterTests : GroupTest
{
    private static readonly ConsumeOptions Deduping = Mill with { DuplicateWindow = 20 };

    [Fact]
    public async Task A_duplicate_is_dropped_and_reported_but_another_payload_or_publisher_is_none()
    {
        ConcurrentQueue<BusNotice> notices = [];
        MessageBus worker = Cluster.CreateBus("bob", new BusOptions { OnNotice = notices.Enqueue });
        await SendAsync(Carol, "row-1", "a");
        PublishedMessage again = await SendAsync(Carol, "row-1", "a");
        await SendAsync(Carol, "row-1", "b");
        await SendAsync(Alice, "row-1", "a");
        await PublishAsync("jobs", "no id", "no id");
        ConcurrentQueue<string> done = [];

        await StoredAsync("jobs", 6);

        await DrainAsync(worker, job => done.Enqueue(job.GetText()));

        Assert.Equal(["a", "a", "b", "no id", "no id"], done.Order(StringComparer.Ordinal));
        Assert.Equal(again.MessagePosition, Assert.Single(notices, notice => notice.Kind == BusNoticeKind.Duplicate).Position);
    }

    [Fact]
    public async Task A_job_with_another_subject_or_key_is_no_duplicate()
    {
        foreach (Message job in (Message[])[Text("a"), Text("a") with { Subject = "other" }, Text("a") with { Key = "k"u8.ToArray() }])
        {
            await Carol.PublishAsync("jobs", job, new SendOptions { MsgId = "row-1" }, Limit);
        }

        ConcurrentQueue<string> done = [];
        await StoredAsync("jobs", 3);

        await DrainAsync(Cluster.CreateBus("bob"), job => done.Enqueue(job.GetText()));

        Assert.Equal(3, done.Count);
    }

    [Theory]
    [InlineData("mill")]
    [InlineData(null)]
    public async Task A_worker_that_starts_knows_the_ids_of_finished_jobs_in_earlier_streams(string? group)
    {
        ConsumeOptions options = Deduping with { Group = group };
        for (int row = 0; row < 30; row++)
        {
            await SendAsync(Carol, $"row-{row}", "old");
        }

        await WorkAsync("jobs", 30, job => job.AckAsync(Limit), options);

        // The outbox has crashed, and sends two rows again in a new stream. The second has left the window.
        await using (Publisher restarted = await Cluster.Connect("carol").OpenPublisherAsync("jobs", new() { KeepJournal = false, ReuseStreams = false }, Limit))
        {
            foreach (string id in (string[])["row-11", "row-2", "row-30"])
            {
                await restarted.PublishAsync(new Envelope { Id = id }.Wrap(Text("old")), Limit);
            }
        }

        List<string?> ids = [];
        await WorkAsync("jobs", 2, job => { ids.Add(job.Envelope.Id); return job.AckAsync(Limit); }, options);
        Assert.Equal(["row-2", "row-30"], ids.Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task The_first_copy_still_runs_after_a_stop_and_after_a_reset()
    {
        await SendAsync(Carol, "row", "once");
        await SendAsync(Carol, "row", "once");
        await PublishAsync("jobs", "last");
        Assert.Equal(["last", "once"], await WorkAsync("jobs", 2, _ => Task.CompletedTask, Deduping));
        Assert.Equal(["last", "once"], await WorkAsync("jobs", 2, job => job.AckAsync(Limit), Deduping));

        await (await Admin.PlanResetAsync("jobs", StartFrom.Earliest, Limit)).ApplyAsync(Limit);

        Assert.Equal(["last", "once"], await WorkAsync("jobs", 2, job => job.AckAsync(Limit), Deduping));
    }

    [Theory]
    [InlineData("mill")]
    [InlineData(null)]
    public async Task A_copy_runs_once_after_a_restart_if_the_first_has_expired_or_is_a_dead_letter(string? group)
    {
        await Carol.PublishAsync("jobs", Text("expired"), new SendOptions { MsgId = "expired", TimeToLive = TimeSpan.FromTicks(1) }, Limit);
        await SendAsync(Carol, "dead", "dead");
        await SendAsync(Carol, "handled", "handled");
        await WorkAsync("jobs", 2, job => job.GetText() == "dead" ? job.TermAsync("no") : job.AckAsync(Limit), Mill with { Group = group });

        foreach (string id in (string[])["handled", "expired", "expired", "dead", "dead"])
        {
            await SendAsync(Carol, id, id);
        }

        Assert.Equal(["dead", "expired"], await WorkAsync("jobs", 2, job => job.AckAsync(Limit), Deduping with { Group = group }));
        await PublishAsync("jobs", "last");
        Assert.Equal(["last"], await WorkAsync("jobs", 1, job => job.AckAsync(Limit), Deduping with { Group = group }));
    }

    [Fact]
    public async Task A_copy_of_a_job_that_a_reset_has_skipped_runs_and_one_of_a_handled_job_does_not()
    {
        await SendAsync(Carol, "handled", "handled");
        await WorkAsync("jobs", 1, job => job.AckAsync(Limit), Deduping);
        await SendAsync(Carol, "skipped", "skipped");
        await (await Admin.PlanResetAsync("jobs", StartFrom.Latest, Limit)).ApplyAsync(Limit);
        await SendAsync(Carol, "handled", "handled");
        await SendAsync(Carol, "skipped", "skipped");
        await StoredAsync("jobs", 4);
        ConcurrentQueue<string> done = [];

        await DrainAsync(Alice, job => done.Enqueue(job.GetText()));

        Assert.Equal(["skipped"], done);
    }

    [Fact]
    public async Task A_copy_waits_for_the_outcome_of_a_running_job()
    {
        await SendAsync(Carol, "row", "job");
        PublishedMessage again = await SendAsync(Carol, "row", "job");
        await PublishAsync("jobs", "other");
        await using Consumer consumer = await Alice.OpenConsumerAsync("jobs", Deduping);
        Job first = (await consumer.FetchAsync(1, Limit))[0];
        Assert.Equal("other", (await consumer.FetchAsync(1, Limit))[0].GetText());

        await first.TermAsync("no");

        Assert.Equal(again.MessagePosition, (await consumer.FetchAsync(1, Limit))[0].Position);
    }

    [Fact]
    public async Task Two_members_run_each_id_once()
    {
        ConcurrentQueue<string?> done = [];
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(Limit);
        Task[] members = [.. new[] { Alice, Cluster.CreateBus("bob") }.Select(bus =>
            bus.ConsumeAsync("jobs", (job, _) => Task.Run(() => done.Enqueue(job.Envelope.Id), Limit), Deduping, stop.Token))];
        for (int row = 0; row < 30; row++)
        {
            await SendAsync(Carol, $"row-{row % 10}", "job");
        }

        await StoredAsync("jobs", 30);
        await StatusAsync(status => status.Open == 0);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(members));

        Assert.Equal(Enumerable.Range(0, 10).Select(row => $"row-{row}"), done.Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("mill")]
    [InlineData(null)]
    public async Task A_consumer_keeps_its_subjects_and_refuses_others(string? group)
    {
        ConsumeOptions images = Mill with { Group = group, Subjects = ["image/#", "icon"] };
        foreach (string subject in (string[])["mail", "image/png", "icon", "mail"])
        {
            await PublishAsync(Carol, "jobs", Text(subject) with { Subject = subject });
        }

        Assert.Equal(["icon", "image/png"], await WorkAsync("jobs", 2, job => job.AckAsync(Limit), images));
        await Assert.ThrowsAsync<MessagingStateException>(() => WorkAsync("jobs", 1, job => job.AckAsync(Limit), images with { Subjects = ["mail"] }));
        await Assert.ThrowsAsync<MessagingStateException>(() => WorkAsync("jobs", 1, job => job.AckAsync(Limit), images with { Subjects = null }));

        // Neither a refused consumer nor an admin leaves a record that stops the right one.
        await (await Admin.PlanResetAsync("jobs", StartFrom.Latest, Limit)).ApplyAsync(Limit);
        await PublishAsync(Carol, "jobs", Text("later") with { Subject = "icon" });
        Assert.Equal(["later"], await WorkAsync("jobs", 1, job => job.AckAsync(Limit), images with { Subjects = ["icon", "image/#"] }));
    }

    [Theory]
    [InlineData("mill")]
    [InlineData(null)]
    public async Task A_worker_with_corrected_subjects_gets_the_jobs_that_a_mistyped_one_has_passed_over_and_no_others(string? group)
    {
        foreach (string subject in (string[])["image/png", "icon", "mail", "image/gif", "icon"])
        {
            await PublishAsync(Carol, "jobs", Text(subject) with { Subject = subject });
        }

        ConsumeOptions mistyped = Mill with { Group = group, Subjects = ["images/#", "icon"] };
        Assert.Equal(["icon", "icon"], await WorkAsync("jobs", 2, job => job.AckAsync(Limit), mistyped));

        Assert.Equal(["image/gif", "image/png"], await WorkAsync("jobs", 2, job => job.AckAsync(Limit), mistyped with { Subjects = ["image/#", "icon"] }));
    }

    [Theory]
    [InlineData("mill")]
    [InlineData(null)]
    public async Task A_pattern_that_has_matched_must_stay_and_matches_under_different_leaders_settle_the_patterns(string? group)
    {
        ConsumeOptions both = Mill with { Group = group, Subjects = ["a", "b"] };
        await PublishAsync(Carol, "jobs", Text("a1") with { Subject = "a" });
        Assert.Equal(["a1"], await WorkAsync("jobs", 1, job => job.AckAsync(Limit), both));
        await PublishAsync(Carol, "jobs", Text("b1") with { Subject = "b" });
        await Assert.ThrowsAsync<MessagingStateException>(() => WorkAsync("jobs", 1, job => job.AckAsync(Limit), both with { Subjects = ["b"] }));

        Assert.Equal(["b1"], await WorkAsync("jobs", 1, job => job.AckAsync(Limit), both));

        await Assert.ThrowsAsync<MessagingStateException>(() => WorkAsync("jobs", 1, job => job.AckAsync(Limit), both with { Subjects = ["a", "b", "c"] }));
    }

    [Fact]
    public async Task A_worker_that_has_met_no_job_does_not_fix_the_subjects()
    {
        await using (Consumer idle = await Alice.OpenConsumerAsync("jobs", Mill))
        {
            while ((await Admin.GetStatusAsync("jobs", Limit)).Topics[0].Members.Count == 0)
            {
                await Task.Delay(50, Limit);
            }
        }

        await PublishAsync(Carol, "jobs", Text("icon") with { Subject = "icon" });

        Assert.Equal(["icon"], await WorkAsync("jobs", 1, job => job.AckAsync(Limit), Mill with { Subjects = ["icon"] }));
    }

    [Fact]
    public async Task A_reset_lets_a_group_take_other_subjects()
    {
        await PublishAsync(Carol, "jobs", Text("gif") with { Subject = "image/gif" });
        await PublishAsync(Carol, "jobs", Text("png") with { Subject = "image/png" });
        await WorkAsync("jobs", 1, job => job.AckAsync(Limit), Mill with { Subjects = ["image/png"] });
        ConsumeOptions wider = Mill with { Subjects = ["image/#"] };
        Exception refusal = await Assert.ThrowsAsync<MessagingStateException>(() => WorkAsync("jobs", 1, job => job.AckAsync(Limit), wider));
        Assert.Contains("`bft group reset mill --topic jobs --from earliest`", refusal.Message, StringComparison.Ordinal);

        await (await Admin.PlanResetAsync("jobs", StartFrom.Earliest, Limit)).ApplyAsync(Limit);

        Assert.Equal(["gif", "png"], await WorkAsync("jobs", 2, job => job.AckAsync(Limit), wider));
    }

    [Fact]
    public async Task A_copy_under_a_subject_that_the_worker_does_not_take_is_no_first_copy_after_a_restart()
    {
        ConsumeOptions shipping = Deduping with { Subjects = ["ship"] };
        await Carol.PublishAsync("jobs", Text("order") with { Subject = "bill" }, new SendOptions { MsgId = "row" }, Limit);
        await PublishAsync(Carol, "jobs", Text("before") with { Subject = "ship" });
        Assert.Equal(["before"], await WorkAsync("jobs", 1, job => job.AckAsync(Limit), shipping));

        await Carol.PublishAsync("jobs", Text("order") with { Subject = "ship" }, new SendOptions { MsgId = "row" }, Limit);
        await PublishAsync(Carol, "jobs", Text("then") with { Subject = "ship" });
        await PublishAsync(Carol, "jobs", Text("unread") with { Subject = "ship" });

        Assert.Contains("order", await WorkAsync("jobs", 2, job => job.AckAsync(Limit), shipping));
    }

    private async Task DrainAsync(MessageBus worker, Action<Job> handle)
    {
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(Limit);
        Task working = worker.ConsumeAsync("jobs", (job, _) => Task.Run(() => handle(job), Limit), Deduping, stop.Token);
        await StatusAsync(status => status.Open == 0);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => working);
    }

    private Task<PublishedMessage> SendAsync(MessageBus bus, string id, string text) =>
        bus.PublishAsync("jobs", Text(text), new SendOptions { MsgId = id }, Limit);
}
