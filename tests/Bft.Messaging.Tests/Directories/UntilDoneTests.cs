using System.Diagnostics;
using System.IO.Pipelines;
using System.Security.Cryptography;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

public sealed class UntilDoneTests : DirectoryTest
{
    [Fact]
    public async Task U1_U2_U3_publishers_wait_for_the_slower_group_and_go_on_when_it_is_done()
    {
        await ChangeAsync(edit => edit.SetGroup(new DirectoryGroup("audit", ["ben"])));
        await KeepAsync(retainBytes: 100_000, "mill", "audit");
        MessageBus ann = Start("ann");
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(Limit);
        Task milling = ann.ConsumeAsync(Jobs, (_, _) => Task.CompletedTask, Mill, over.Token);
        int published = 0;
        Task last = Task.CompletedTask;
        while (last.IsCompleted)
        {
            published++;
            last = ann.PublishAsync(Jobs, Bytes(60_000), null, Limit);
            await UntilAsync(() => last.IsCompleted || Refusals().Any(reason => reason.Contains("group/audit@acme is not done")));
        }

        ConsumerHold audit = (await ann.Client.GetHoldsAsync(new Topic(Jobs), Limit))[0];
        Assert.Equal(("group/audit@acme", published - 1), (audit.Consumer, audit.Messages));
        await Start("ben").ConsumeAsync(Jobs, (_, _) => Task.CompletedTask, new() { Group = "audit", StopAfter = published }, Limit);
        await last;
        await over.CancelAsync();
        await milling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task U4_open_jobs_and_dead_letters_outlast_their_batches_and_another_member_gets_them()
    {
        await KeepAsync(retainBytes: null, "mill");
        MessageBus ann = Start("ann");
        await PublishAsync(ann, "dead");
        await PublishAsync(ann, "next month", new() { DeliverAfter = TimeSpan.FromDays(30) });
        await PublishAsync(ann, "open");
        await ann.Client.UntilStoredAsync(Jobs, batches: 3, Limit);
        Stopwatch sinceStored = Stopwatch.StartNew();
        await ann.PublishLargeAsync(Jobs, new MemoryStream(RandomNumberGenerator.GetBytes(5_000_000)), cancellationToken: Limit);
        await using (Consumer first = await ann.OpenConsumerAsync(Jobs, Mill with { AckWait = Timeout.InfiniteTimeSpan }))
        {
            await (await TakeAsync(first, "dead")).TermAsync("broken");
            await TakeAsync(first, "open");
            await first.FetchAsync(1, Limit);
            for (int job = 0; job < 20; job++)
            {
                await ann.PublishAsync(Jobs, Bytes(500_000), null, Limit);
                await (await first.FetchAsync(1, Limit))[0].AckAsync(Limit);
            }

            await UntilAsync(async () => (await ann.Client.GetStreamsAsync(new Topic(Jobs), null, Limit)).Sum(one => one.Messages) < 20);
        }

        MessageBus ben = Start("ben");
        GroupAdmin mill = new(ben, "mill");
        Assert.Equal(3, (await ben.GetGroupLagAsync(Jobs, "mill", Limit))!.Sum(stream => stream.Messages));

        // The witnesses' times are good to a second.
        DateTimeOffset asked = DateTimeOffset.UtcNow;
        TimeSpan leastAge = sinceStored.Elapsed - TimeSpan.FromSeconds(1);
        GroupTopicStatus parked = (await mill.GetStatusAsync(Jobs, Limit)).Topics[0];
        Assert.InRange(parked.WaitingSince!.Value, asked.AddMinutes(-3), DateTimeOffset.UtcNow - leastAge);
        Assert.InRange(parked.Oldest!.Value, asked.AddMinutes(-3), DateTimeOffset.UtcNow - leastAge);

        Assert.Equal(0, (await mill.PlanResetToTimeAsync(Jobs, DateTimeOffset.UtcNow.AddHours(-1), Limit)).Skipped);
        await using Consumer second = await ben.OpenConsumerAsync(Jobs, Mill);
        await (await TakeAsync(second, "open")).AckAsync(Limit);
        Job large = (await second.FetchAsync(1, Limit))[0];
        Assert.Null(large.Error);
        Assert.Equal(5_000_000, large.Length);
        await large.AckAsync(Limit);
        Assert.Single((await mill.RetryAllDeadLettersAsync(null, Limit)).Handled);
        Assert.Equal("ann@acme", (await TakeAsync(second, "dead")).SenderName);

        Assert.True((await ben.Client.GetHoldsAsync(new Topic(Jobs), Limit))[0].CopiedBytes > 0);
        await PurgeAsync(Jobs);
        Assert.Empty((await ben.Client.GetTopicsAsync("$bft/parked/", cancellationToken: Limit)).Topics);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task U4_a_job_that_is_larger_than_the_limit_of_its_topic_gets_through()
    {
        await KeepAsync(retainBytes: 1_000_000, "mill");
        Pipe content = new();
        Task publishing = Start("ann").PublishLargeAsync(Jobs, content.Reader.AsStream(), cancellationToken: Limit);
        await content.Writer.WriteAsync(RandomNumberGenerator.GetBytes(5_000_000), Limit);
        MessageBus ben = Start("ben");
        await using Consumer consumer = await ben.OpenConsumerAsync(Jobs, Mill);
        await UntilAsync(async () => (await ben.Client.GetStreamsAsync(new Topic(Jobs), null, Limit)).Any(one => !one.Start.IsFirst));

        await content.Writer.CompleteAsync();
        await publishing;

        Job large = (await consumer.FetchAsync(1, Limit))[0];
        Assert.Null(large.Error);
        Assert.Equal(5_000_000, large.Length);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task U4_a_dropped_letter_frees_its_job_and_one_that_has_failed_twice_keeps_it()
    {
        await KeepAsync(retainBytes: null, "mill");
        MessageBus ann = Start("ann");
        GroupAdmin mill = new(ann, "mill");
        await ann.PublishAsync(Jobs, Bytes(500_000), null, Limit);
        await ann.PublishLargeAsync(Jobs, new MemoryStream(RandomNumberGenerator.GetBytes(3_000_000)), cancellationToken: Limit);
        await using (Consumer first = await ann.OpenConsumerAsync(Jobs, Mill))
        {
            await FailNextAsync(first);
            await mill.DropAllDeadLettersAsync(null, Limit);
            await FailNextAsync(first);
            await mill.RetryAllDeadLettersAsync(null, Limit);
            await FailNextAsync(first);
        }

        await using Consumer second = await Start("ben").OpenConsumerAsync(Jobs, Mill);
        await UntilAsync(async () => (await ann.Client.GetHoldsAsync(new Topic(Jobs), Limit))[0].CopiedBytes < 3_400_000);
        Assert.Single((await mill.RetryAllDeadLettersAsync(null, Limit)).Handled);
        Job large = (await second.FetchAsync(1, Limit))[0];
        Assert.Null(large.Error);
        Assert.Equal(3_000_000, large.Length);

        async Task FailNextAsync(Consumer consumer)
        {
            await (await consumer.FetchAsync(1, Limit))[0].TermAsync("broken");
            await UntilAsync(async () => (await mill.ListDeadLettersAsync(null, Limit)).Letters.Count == 1);
        }
    }

    private static Message Bytes(int count) => new(RandomNumberGenerator.GetBytes(count));

    private IEnumerable<string> Refusals() =>
        Notices.OfType<WitnessesNotAcknowledging>().Where(notice => notice.IsOutOfRoom).Select(notice => notice.Reason);

    private Task KeepAsync(long? retainBytes, params string[] groups) => ChangeAsync(edit =>
    {
        edit.SetTopic(new DirectoryTopic(Jobs, ["*"], ["*"]) { RetainBytes = retainBytes });
        edit.KeepUntilDone(Jobs, groups);
    });
}
