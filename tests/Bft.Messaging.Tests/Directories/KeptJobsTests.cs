using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

/// <summary>A group works only on a topic that deletes no job before it has run.</summary>
public sealed class KeptJobsTests : DirectoryTest
{
    private static ConsumeOptions Images => Mill with { Subjects = ["image/#"] };

    [Fact]
    public async Task A_group_starts_under_a_retention_only_if_it_is_named_or_accepts_the_loss()
    {
        MessageBus ann = Start("ann");
        await PublishAsync(ann, "job");
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Jobs, ["*"], ["*"]) { RetainAge = TimeSpan.FromDays(1) }));

        string refusal = (await Assert.ThrowsAsync<PolicyException>(() => ann.OpenConsumerAsync(Jobs, Mill))).Message;

        Assert.Contains($"`bft topic edit {Jobs} --until-done group/mill@acme`", refusal, StringComparison.Ordinal);
        Assert.Contains("AllowGaps", refusal, StringComparison.Ordinal);
        await (await ann.OpenConsumerAsync(Jobs, Mill with { AllowGaps = true })).DisposeAsync();
        await KeepAsync("group/mill@acme");
        await using Consumer consumer = await ann.OpenConsumerAsync(Jobs, Mill);
        await TakeAsync(consumer, "job");
    }

    [Fact]
    public async Task U1_a_named_group_works_only_with_the_subjects_that_the_owner_has_given_it()
    {
        await KeepAsync("mill");
        MessageBus ann = Start("ann");
        await PublishAsync(ann, "picture", new() { Subject = "image/png" });
        string refusal = (await Assert.ThrowsAsync<PolicyException>(() => ann.OpenConsumerAsync(Jobs, Images))).Message;
        Assert.Contains("--until-done 'group/mill@acme=image/#'`", refusal, StringComparison.Ordinal);

        await KeepAsync("group/mill@acme=image/#");

        await Assert.ThrowsAsync<PolicyException>(() => ann.OpenConsumerAsync(Jobs, Mill));
        await Assert.ThrowsAsync<PolicyException>(() => ann.OpenConsumerAsync(Jobs, Mill with { Subjects = ["images/#"] }));
        await using Consumer consumer = await ann.OpenConsumerAsync(Jobs, Images);
        await TakeAsync(consumer, "picture");
    }

    [Fact]
    public async Task U1_a_running_worker_stops_and_releases_nothing_when_its_group_is_named_without_its_subjects()
    {
        MessageBus ann = Start("ann");
        await PublishAsync(ann, "letter", new() { Subject = "mail" });
        await PublishAsync(ann, "picture", new() { Subject = "image/png" });
        await using (Consumer consumer = await ann.OpenConsumerAsync(Jobs, Images))
        {
            await (await TakeAsync(consumer, "picture")).AckAsync(Limit);

            await KeepAsync("mill");

            await Assert.ThrowsAsync<PolicyException>(() => consumer.FetchAsync(1, Limit));
        }

        Assert.Equal(2, (await ann.Client.GetHoldsAsync(new Topic(Jobs), Limit))[0].Messages);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task R12_a_group_stops_after_a_later_retention_has_deleted_its_jobs_until_one_member_accepts_that()
    {
        MessageBus ann = Start("ann"), ben = Start("ben");
        await PublishAsync(ann, "done");
        await ann.ConsumeAsync(Jobs, (_, _) => Task.CompletedTask, Mill with { StopAfter = 1 }, Limit);
        await PublishAsync(ann, "deleted");
        await DeleteAllAsync(ann);
        await KeepAsync("mill");
        await PublishAsync(ann, "kept");

        CursorGapException stopped = await Assert.ThrowsAsync<CursorGapException>(
            () => ann.ConsumeAsync(Jobs, (_, _) => Task.CompletedTask, Mill with { StopAfter = 1 }, Limit));

        Assert.Contains($"`bft cursors accept-gaps {Jobs} --group mill@acme`", stopped.Message, StringComparison.Ordinal);
        Assert.Equal([stopped.Gap], await ann.AcceptGapsAsync(Jobs, Mill, Limit));
        await using Consumer consumer = await ben.OpenConsumerAsync(Jobs, Mill);
        await TakeAsync(consumer, "kept");
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task R12_a_new_group_begins_after_what_is_deleted_and_a_retried_letter_whose_job_is_deleted_is_a_gap()
    {
        MessageBus ann = Start("ann");
        await PublishAsync(ann, "gone before");
        await DeleteAllAsync(ann);
        await PublishAsync(ann, "broken");
        await ann.ConsumeAsync(Jobs, (job, _) => job.TermAsync("no"), Mill with { StopAfter = 1 }, Limit);
        Assert.Single((await new GroupAdmin(ann, "mill").RetryAllDeadLettersAsync(null, Limit)).Handled);
        await DeleteAllAsync(ann);

        await Assert.ThrowsAsync<CursorGapException>(() => ann.ConsumeAsync(Jobs, (_, _) => Task.CompletedTask, Mill, Limit));

        Assert.Single((await ann.AcceptGapsAsync(Jobs, Mill, Limit))!);
        await PublishAsync(ann, "next");
        await using Consumer consumer = await ann.OpenConsumerAsync(Jobs, Mill);
        await TakeAsync(consumer, "next");
    }

    /// <summary>Gives the topic a retention until every witness has deleted its messages.</summary>
    private async Task DeleteAllAsync(MessageBus bus)
    {
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Jobs, ["*"], ["*"]) { RetainAge = TimeSpan.FromSeconds(1) }));
        await bus.Client.UntilDeletedAsync(Jobs, Limit);
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Jobs, ["*"], ["*"])));
        await bus.Client.Directory.RefreshAsync(Limit);
    }

    private Task KeepAsync(string consumer) => ChangeAsync(edit =>
    {
        edit.SetTopic(edit.FindTopic(Jobs) ?? new DirectoryTopic(Jobs, ["*"], ["*"]));
        edit.KeepUntilDone(Jobs, [consumer]);
    });
}
