using System.Security.Cryptography;
using Bft.Client;
using Bft.Configuration;

namespace Bft.Messaging.Tests;

/// <summary>Ann and Ben are members of the group, but only Ann may read the payroll.</summary>
public sealed class DeadLetterRightsTests : DirectoryTest
{
    private const string Payroll = "acme/open/payroll";
    private const string Letters = "dead/mill@acme";

    public override async ValueTask InitializeAsync()
    {
        await base.InitializeAsync();
        await SetReadersAsync("ann");
    }

    [Fact]
    public async Task M3_each_letter_has_the_present_readers_of_its_job()
    {
        MessageBus ann = Start("ann"), ben = Start("ben");
        await FailAsync(ann, Payroll, "salary");
        await FailAsync(ann, Jobs, "open");
        await FailAsync(ann, Payroll, "bonus");

        Assert.Equal(["salary", "open", "bonus"], await ReadAsync(ann, Letters));
        Assert.Equal(["open"], await ReadAsync(ben, Letters));
        DeadLetterList list = await new GroupAdmin(ben, "mill").ListDeadLettersAsync(null, Limit);
        Assert.Equal(Jobs, Assert.Single(list.Letters).Topic.Name);
        Assert.True(list.HasWithheld);

        await SetReadersAsync("ben");

        Assert.Equal(["salary", "open", "bonus"], await ReadAsync(ben, Letters));
        await UntilAsync(async () => await ReadAsync(ann, Letters) is ["open"]);
    }

    [Fact]
    public async Task M3_a_cursor_and_an_export_stop_at_a_withheld_letter()
    {
        MessageBus ann = Start("ann"), ben = Start("ben");
        ReadOptions saved = new() { UntilEnd = true, CursorName = "audit" };
        await FailAsync(ann, Payroll, "salary");
        await FailAsync(ann, Jobs, "open");

        CursorGapException stop = await Assert.ThrowsAsync<CursorGapException>(() => AckAllAsync(ben.ReadAsync(Letters, saved)));
        await Assert.ThrowsAsync<SubscriptionRefusedException>(() => new TopicExport(ben.Client).WriteAsync(Letters, Stream.Null, null, Limit));
        await SetReadersAsync("ann", "ben");

        Assert.True(stop.Gap.IsWithheld);
        Assert.Equal(["ann@acme: salary", "ann@acme: open"], await AckAllAsync(ben.ReadAsync(Letters, saved)));
    }

    [Fact]
    public async Task A_worker_on_dead_letters_copies_no_private_job_to_an_unguarded_topic()
    {
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic("acme/open/failed", ["ann"], ["ann", "ben"])));
        MessageBus ann = Start("ann");
        await FailAsync(ann, Payroll, "salary");
        ConsumeOptions options = new() { DeadLetterTopic = "acme/open/failed" };

        PolicyException refused = await Assert.ThrowsAsync<PolicyException>(
            () => ann.ConsumeAsync(Letters, (job, _) => job.TermAsync("again"), options, Limit));

        Assert.Contains(Payroll, refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task M3_the_letter_of_a_purged_job_stays_with_its_worker_and_does_not_open_to_later_readers(bool removes)
    {
        MessageBus ann = Start("ann"), ben = Start("ben");
        await FailAsync(ann, Payroll, "salary");

        await (removes ? ChangeAsync(edit => edit.RemoveTopic(Payroll)) : PurgeAsync(Payroll));
        await SetReadersAsync("ann", "ben");
        await FailAsync(ben, Payroll, "new use");

        Assert.Equal(["new use"], await ReadAsync(ben, Letters));
        Assert.Equal(["new use", "salary"], (await ReadAsync(ann, Letters)).Order(StringComparer.Ordinal));
        Assert.True((await new GroupAdmin(ben, "mill").ListDeadLettersAsync(Payroll, Limit)).HasWithheld);
    }

    [Fact]
    public async Task M3_a_forged_letter_stops_a_cursor_and_a_worker_only_until_it_is_accepted()
    {
        MessageBus ann = Start("ann"), ben = Start("ben");
        ReadOptions saved = new() { UntilEnd = true, CursorName = "audit" };
        ConsumeOptions repair = new() { StopAfter = 1 };
        await PublishAsync(ann, "open", topic: Letters);
        await ForgeAsync("nobody/reads/this"u8.ToArray());
        await ForgeAsync([0xFF, 0]);
        await ForgeAsync("nobody/reads/this"u8.ToArray());
        await Assert.ThrowsAsync<CursorGapException>(() => AckAllAsync(ben.ReadAsync(Letters, saved)));
        await Assert.ThrowsAsync<CursorGapException>(() => ben.ConsumeAsync(Letters, (_, _) => Task.CompletedTask, new(), Limit));

        IReadOnlyList<SlotsSkipped> accepted = await ben.Client.Cursors.AcceptGapsAsync(new(Letters), "audit", null, Limit);
        Assert.Equal(accepted, await ben.AcceptGapsAsync(Letters, repair, Limit));

        Assert.Equal([true, true], accepted.Select(gap => gap.IsWithheld));
        Assert.Contains("ann@acme: forged", await AckAllAsync(ben.ReadAsync(Letters, saved)));
        Assert.Empty(await AckAllAsync(ben.ReadAsync(Letters, saved)));
        await PublishAsync(ann, "last", topic: Letters);
        await ben.ConsumeAsync(Letters, null, Limit).FirstAsync(job => job.GetText() == "last", Limit);

        Task ForgeAsync(byte[] topic) => ann.PublishAsync(Letters, Text("forged") with { Headers = [new("dead-topic", topic)] }, null, Limit);
    }

    [Fact]
    public async Task M3_the_letter_of_a_letter_stays_private_and_a_worker_does_not_pass_over_it()
    {
        await ChangeAsync(edit => edit.SetGroup(new DirectoryGroup("repair", ["ann", "ben"])));
        MessageBus ann = Start("ann"), ben = Start("ben");
        ConsumeOptions repair = new() { Group = "repair", StopAfter = 1 };
        await FailAsync(ann, Payroll, "salary");

        await Assert.ThrowsAsync<CursorGapException>(() => ben.ConsumeAsync(Letters, (_, _) => Task.CompletedTask, repair, Limit));
        await ann.ConsumeAsync(Letters, (job, _) => job.TermAsync("again"), repair, Limit);

        Assert.Equal(["salary"], await ReadAsync(ann, "dead/repair@acme"));
        Assert.Empty(await ReadAsync(ben, "dead/repair@acme"));
    }

    [Fact]
    public async Task M3_a_leader_passes_no_letter_to_a_worker_that_may_not_read_it()
    {
        await ChangeAsync(edit => edit.SetGroup(new DirectoryGroup("repair", ["ann", "ben"])));
        MessageBus ann = Start("ann"), ben = Start("ben");
        ConsumeOptions repair = new() { Group = "repair", StopAfter = 1 };
        await FailAsync(ann, Payroll, "salary");
        await using Consumer leader = await ann.OpenConsumerAsync(Letters, repair, Limit);
        GroupAdmin admin = new(ann, "repair");
        await UntilAsync(async () => (await admin.GetStatusAsync(Letters, Limit)).Topics[0].Members.Count == 1);

        CursorGapException stop = await Assert.ThrowsAsync<CursorGapException>(
            () => ben.ConsumeAsync(Letters, (_, _) => Task.CompletedTask, repair, Limit));

        Assert.True(stop.Gap.IsWithheld);
        Job job = (await leader.FetchAsync(1, Limit))[0];
        Assert.Equal(("salary", 1), (job.GetText(), job.DeliveryCount));
    }

    [Fact]
    public async Task M3_a_member_that_may_not_read_a_topic_gets_none_of_its_parked_copies()
    {
        await ChangeAsync(edit => edit.KeepUntilDone(Payroll, ["mill"]));
        MessageBus ann = Start("ann");
        await FailAsync(ann, Payroll, "salary");
        string copies = Assert.Single((await ann.Client.GetTopicsAsync("$bft/parked/", "", 10, Limit)).Topics).Topic.Name;

        Assert.NotEmpty(await ReadAsync(ann, copies));
        await Assert.ThrowsAsync<SubscriptionRefusedException>(() => ReadAsync(Start("ben"), copies));
    }

    [Fact]
    public async Task M3_a_later_reader_gets_no_copy_that_another_organisation_has_kept_of_a_removed_topic()
    {
        string old = Convert.ToHexString(RandomNumberGenerator.GetBytes(450_000));
        await Cluster.Connect("admin@globex").Directory.ChangeAsync(
            edit => edit.SetGroup(new DirectoryGroup("press", ["ann@acme", "ben@acme"])), Limit);
        await ChangeAsync(edit => edit.KeepUntilDone(Payroll, ["group/press@globex"]));
        MessageBus ann = Start("ann");
        await FailAsync(old);
        string copies = Assert.Single((await ann.Client.GetTopicsAsync("$bft/parked/", "", 10, Limit)).Topics).Topic.Name;

        await ChangeAsync(edit => edit.RemoveTopic(Payroll));
        await SetReadersAsync("ann", "ben");
        await ChangeAsync(edit => edit.KeepUntilDone(Payroll, ["group/press@globex"]));
        MessageBus ben = Start("ben");

        Assert.NotEmpty(await ReadAsync(ann, copies));
        Assert.Empty(await ReadAsync(ben, copies));
        await FailAsync("new use");
        Assert.Contains("new use", Assert.Single(await ReadAsync(ben, copies)), StringComparison.Ordinal);
        await PublishAsync(ann, "last", topic: Payroll);
        await ben.ConsumeAsync(Payroll, (_, _) => Task.CompletedTask, new() { Group = "press@globex", StopAfter = 1 }, Limit);

        async Task FailAsync(string text)
        {
            await PublishAsync(ann, text, topic: Payroll);
            await ann.ConsumeAsync(Payroll, (job, _) => job.TermAsync("wrong"), new() { Group = "press@globex", StopAfter = 1 }, Limit);
        }
    }

    [Fact]
    public async Task A_worker_does_not_start_with_an_unguarded_topic_of_letters_that_has_more_readers()
    {
        MessageBus ann = Start("ann");
        ConsumeOptions options = Mill with { DeadLetterTopic = "acme/open/failed" };

        PolicyException refused = await Assert.ThrowsAsync<PolicyException>(() => ann.OpenConsumerAsync(Payroll, options));

        Assert.Contains("begins with dead/", refused.Message, StringComparison.Ordinal);
        await using Consumer allowed = await ann.OpenConsumerAsync(Jobs, options);
    }

    [Fact]
    public async Task M1_retention_takes_a_letter_only_after_it_was_removed()
    {
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Letters, ["*"], ["*"]) { RetainAge = TimeSpan.FromSeconds(1) }));
        MessageBus ann = Start("ann"), ben = Start("ben");
        GroupAdmin mill = new(ann, "mill");
        await FailAsync(ann, Jobs, "older");
        await FailAsync(ben, Jobs, "newer");

        DeadLetter newer = (await mill.ListDeadLettersAsync(null, Limit)).Letters.Single(letter => letter.Writer == ben.Client.Identity);
        await mill.DropDeadLettersAsync([newer.Id], Limit);

        await UntilAsync(async () => (await ReadAsync(ann, Letters)).Count < 2);
        Assert.Equal(["older"], await ReadAsync(ann, Letters));
    }

    private Task SetReadersAsync(params string[] readers) =>
        ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Payroll, ["*"], readers)));

    private async Task FailAsync(MessageBus worker, string topic, string text)
    {
        await PublishAsync(worker, text, topic: topic);
        await worker.ConsumeAsync(topic, (job, _) => job.TermAsync($"{text} is wrong"), Mill with { StopAfter = 1 }, Limit);
    }

    private async Task<List<string>> ReadAsync(MessageBus bus, string topic) =>
        await bus.ReadAsync(topic, new() { UntilEnd = true }).Select(letter => letter.GetText()).ToListAsync(Limit);
}
