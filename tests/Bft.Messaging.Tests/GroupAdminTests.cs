using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

[Trait("Category", "CI")]
public sealed class GroupAdminTests : GroupTest
{
    [Fact]
    public async Task The_delay_of_a_deleted_job_is_not_counted_for_another()
    {
        await PublishAsync("brief", "failed");
        await StoredEverywhereAsync("brief", 1);
        await WorkAsync("brief", 1, job => job.NakAsync(TimeSpan.FromHours(1)), Mill with { AllowGaps = true });
        await StatusAsync(status => status.Delayed == 1, topic: "brief");

        await PublishAsync("brief", "fresh");
        await Alice.Client.UntilDeletedAsync("brief", batches: 1, Limit);

        Assert.Equal(0, (await StatusAsync(status => status.Open == 1, topic: "brief")).Delayed);
    }

    [Fact]
    public async Task The_status_tells_running_delayed_and_waiting_jobs_apart_and_leaves_out_expired_ones()
    {
        await PublishAsync("jobs", "done", "held", "failed");
        await PublishAsync("notes", "note");
        await WorkAsync("notes", 1, job => job.AckAsync(Limit));
        await using (Consumer member = await Alice.OpenConsumerAsync("jobs", Mill))
        {
            for (int i = 0; i < 3; i++)
            {
                Job job = (await member.FetchAsync(1, Limit))[0];
                await (job.GetText() switch { "done" => job.AckAsync(Limit), "failed" => job.NakAsync(TimeSpan.FromHours(1)), _ => Task.CompletedTask });
            }

            GroupTopicStatus busy = await StatusAsync(status => status is { Open: 2, Running: 1, Delayed: 1 });
            Assert.True(Assert.Single(busy.Members) is { Name: "alice", State: GroupMemberState.Working, IsLeader: true, Jobs: 1 });
        }

        await Carol.PublishAsync("jobs", Text("later"), new SendOptions { DeliverAfter = TimeSpan.FromHours(1) }, Limit);
        await Carol.PublishAsync("jobs", Text("expired"), new SendOptions { TimeToLive = TimeSpan.FromMilliseconds(1) }, Limit);
        await StoredAsync("jobs", 5);
        await StatusAsync(status => status.Members.Count == 0);

        GroupStatus all = await Admin.GetStatusAsync(null, Limit);
        Assert.Equal([("jobs", 3L, 0L, 2L), ("notes", 0, 0, 0)], all.Topics.Select(one => (one.Topic.Name, one.Open, one.Running, one.Delayed)));
        Assert.Equal([true, false], all.Topics.Select(one => one.Oldest is not null));
        Assert.Equal(3, (await Alice.GetGroupLagAsync("jobs", "mill", Limit))!.Sum(stream => stream.Messages));
        Assert.Equal([new Topic("notes")], await Alice.GetGroupTopicsAsync("mill", [new Topic("notes"), new Topic("other")], Limit));
    }

    [Fact]
    public async Task Finished_jobs_are_not_read_and_the_witnesses_count_what_is_beyond_the_limit()
    {
        await PublishAsync("jobs", ["open", .. Enumerable.Repeat("done", 40), "open", "open", "done"]);
        await WorkAsync("jobs", 44, job => job.GetText() is "done" ? job.AckAsync(Limit) : job.NakAsync(TimeSpan.FromHours(1)));
        await Task.WhenAll(Enumerable.Range(0, 30).Select(_ => PublishAsync("jobs", "new")));
        await StoredAsync("jobs", 74);
        await StatusAsync(status => status is { Open: 33, IsExact: true });

        GroupTopicStatus brief = await StatusAsync(status => status.Open == 33, new GroupAdmin(Alice, "mill", new() { ReadBytesMax = 1 }));
        Assert.Equal((33, 3, false), (brief.Open, brief.Delayed, brief.IsExact));

        // The limit allows for two subscriptions and the open jobs, but not for the finished jobs between them.
        GroupAdmin tight = new(Alice, "mill", new() { ReadBytesMax = (1 << 20) + 7500 });
        Assert.True((await StatusAsync(_ => true, tight)).IsExact);
    }

    [Fact]
    public async Task A_failed_job_that_expires_frees_its_key_and_is_neither_delayed_nor_failing()
    {
        await Carol.PublishAsync("jobs", Text("bad", "k"), new SendOptions { TimeToLive = TimeSpan.FromSeconds(10) }, Limit);
        await PublishAsync(Carol, "jobs", Text("next", "k"));
        Assert.Equal(["bad"], await WorkAsync("jobs", 1, job => job.NakAsync(TimeSpan.FromHours(1))));

        GroupTopicStatus status = await StatusAsync(status => status.Open == 1);

        Assert.Equal((0, 0), (status.Delayed, status.Failing.Count));
        Assert.Equal(["next"], await WorkAsync("jobs", 1, job => job.AckAsync(Limit)));
    }

    [Fact]
    public async Task Delayed_jobs_beyond_the_limit_neither_hide_a_backlog_nor_count_as_one()
    {
        GroupAdmin brief = new(Alice, "mill", new() { ReadBytesMax = 1 });
        for (int job = 0; job < 5; job++)
        {
            await Carol.PublishAsync("jobs", Text("later"), new SendOptions { DeliverAfter = TimeSpan.FromHours(1) }, Limit);
        }

        await using Consumer member = await Alice.OpenConsumerAsync("jobs", Mill);
        await PublishAsync(Carol, "jobs", Text("runs") with { Key = "k"u8.ToArray() });
        Job running = (await member.FetchAsync(1, Limit))[0];
        await StatusAsync(status => status is { Open: 6, Running: 1, Delayed: 5, WaitingSince: null, IsExact: false }, brief);

        DateTimeOffset before = DateTimeOffset.UtcNow;
        await PublishAsync(Carol, "jobs", Text("waits") with { Key = "k"u8.ToArray() });
        GroupTopicStatus behind = await StatusAsync(status => status.Open == 7, brief);
        Assert.InRange(behind.WaitingSince!.Value, before.AddSeconds(-1.5), DateTimeOffset.UtcNow.AddSeconds(1));

        await running.AckAsync(Limit);
        await (await member.FetchAsync(1, Limit))[0].AckAsync(Limit);
        await StatusAsync(status => status is { Open: 5, Delayed: 5, WaitingSince: null }, brief);
    }

    [Fact]
    public async Task The_lag_of_a_consumer_without_a_group_is_its_open_jobs()
    {
        await PublishAsync("jobs", "open", "done", "done");
        Assert.Null(await Alice.GetConsumerLagAsync("jobs", "solo", Limit));

        await WorkAsync("jobs", 3, job => job.GetText() is "done" ? job.AckAsync(Limit) : Task.CompletedTask, new() { Name = "solo" });

        await StoredAsync("jobs", 3);
        Assert.Equal(1, (await Alice.GetConsumerLagAsync("jobs", "solo", Limit))!.Sum(stream => stream.Messages));
    }

    [Fact]
    public async Task A_reset_says_what_it_repeats_and_skips_and_a_running_member_follows_it()
    {
        await PublishAsync("jobs", "a", "dead");
        await WorkAsync("jobs", 2, job => job.GetText() is "a" ? job.AckAsync(Limit) : job.TermAsync("no"));
        await LettersAsync(1);
        await Admin.DropAllDeadLettersAsync(null, Limit);
        await PublishAsync("jobs", "b");
        await StatusAsync(status => status is { Open: 1, DeadLetters: 0 });

        GroupReset latest = await Admin.PlanResetAsync("jobs", StartFrom.Latest, Limit);
        Assert.Equal((0, 1, 0, true), (latest.Repeated, latest.Skipped, latest.Open, latest.IsExact));
        Assert.Equal(3, (await Admin.PlanResetToTimeAsync("jobs", DateTimeOffset.UtcNow.AddHours(-1), Limit)).Open);
        await latest.ApplyAsync(Limit);
        await PublishAsync("jobs", "c");
        await using Consumer member = await Alice.OpenConsumerAsync("jobs", Mill);
        Assert.Equal(["c"], await AckAsync(1));
        await StatusAsync(status => status.Open == 0);

        GroupReset earliest = await Admin.PlanResetAsync("jobs", StartFrom.Earliest, Limit);
        Assert.Equal((4, 0), (earliest.Repeated, earliest.Skipped));
        await earliest.ApplyAsync(Limit);

        Assert.Equal(["a", "b", "c", "dead"], await AckAsync(4));
        Assert.Equal(0, (await StatusAsync(status => status.Open == 0)).DeadLetters);

        async Task<string[]> AckAsync(int count)
        {
            List<string> texts = [];
            while (texts.Count < count)
            {
                Job job = (await member.FetchAsync(1, Limit))[0];
                texts.Add(job.GetText());
                await job.AckAsync(Limit);
            }

            return [.. texts.Order(StringComparer.Ordinal)];
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_reset_ends_the_loss_of_progress_in_its_own_topic_only()
    {
        (GroupAdmin admin, ConsumeOptions small) = (new(Alice, "small"), Mill with { Group = "small" });
        await PublishAsync("jobs", "old");
        await PublishAsync("notes", "old");
        await WorkAsync("jobs", 1, job => job.AckAsync(Limit), small);
        await UntilAsync(
            async () =>
            {
                await PublishAsync(Carol, "group/small", new Message(new byte[30_000]));
                return await Alice.Client.GetStatusAsync(Limit);
            },
            all => all.All(witness => witness.Status?.Streams.Count(stream => stream.Topic.Name is "group/small" && !stream.Floor.IsFirst) == 2));
        await StatusAsync(status => status.IsProgressLost, admin);
        await Assert.ThrowsAsync<MessagingStateException>(() => Alice.GetGroupLagAsync("jobs", "small", Limit));

        GroupReset reset = await admin.PlanResetAsync("jobs", StartFrom.Latest, Limit);
        await reset.ApplyAsync(Limit);

        Assert.True(reset.IsProgressLost);
        await PublishAsync("jobs", "new");
        Assert.Equal(["new"], await WorkAsync("jobs", 1, job => job.AckAsync(Limit), small));
        Assert.True((await StatusAsync(_ => true, admin, "notes")).IsProgressLost);
    }
}
