using Bft.Client;
using Bft.Configuration;
using Bft.Hosting;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Microsoft.Extensions.Hosting;

namespace Bft.Messaging.Tests;

[Trait("Category", "CI")]
public sealed class DirectoryClientTests : DirectoryTest
{
    private static readonly ReadOptions ToEnd = new() { UntilEnd = true };
    private static readonly SendOptions Secret = new() { Encrypt = true };

    [Fact]
    public async Task Mail_reaches_a_client_from_its_addition_until_its_removal()
    {
        MessageBus ann = Start("ann");
        await RefusesAsync("bft client add cat", () => ann.SendAsync("cat", Text("early"), null, Limit));
        await ChangeAsync(edit => edit.AddClient(NewKey("cat")));
        await ann.SendAsync("cat", Text("hi"), null, Limit);
        Assert.Equal(["ann@acme: hi"], await AckAllAsync(Start("cat").ReadInboxAsync(ToEnd, Limit)));

        await StopAsync(ann);
        await ChangeAsync(edit => edit.RemoveClient("cat"));
        await RefusesAsync("bft client add cat", () => Start("ann", keepsCopy: true).SendAsync("cat", Text("late"), null, Limit));
    }

    [Fact]
    public async Task A_rotated_client_keeps_its_place_and_opens_old_mail_and_nobody_encrypts_for_its_old_key()
    {
        (MessageBus ann, MessageBus ben) = (Start("ann"), Start("ben"));
        byte[] old = await ben.PublishEncryptionKeyAsync(false, Limit);
        await ben.SendAsync("ann", Text("before"), null, Limit);
        await ann.SendAsync("ben", Text("one"), Secret, Limit);
        Assert.Equal(["ann@acme: one"], await AckAllAsync(ben.ReadInboxAsync(ToEnd, Limit)));
        await ann.SendAsync("ben", Text("two"), Secret, Limit);
        Func<Message, Message> encode = await ann.CreateEncoderAsync(Jobs, new() { EncryptTo = ["ben"] }, Limit);
        encode(Text("fine"));
        await StopAsync(ben);

        await RotateAsync("ben");
        await Assert.ThrowsAsync<MissingKeyException>(() => ann.SendAsync("ben", Text("refused"), Secret, Limit));
        Assert.Throws<MissingKeyException>(() => encode(Text("refused")));
        ben = Start("ben", keepsCopy: true);
        Assert.Equal(["ann@acme: two"], await AckAllAsync(ben.ReadInboxAsync(ToEnd, Limit)));
        await ann.SendAsync("ben", Text("three"), Secret, Limit);

        encode(Text("fine"));
        Assert.NotEqual(old, await ben.PublishEncryptionKeyAsync(false, Limit));
        Assert.Equal(["ann@acme: three"], await AckAllAsync(ben.ReadInboxAsync(ToEnd, Limit)));
        Assert.Equal("inbox", Assert.Single(ben.Client.Cursors.List()).Name);
        Assert.Equal(["ben@acme: before"], await AckAllAsync(ann.ReadInboxAsync(ToEnd, Limit)));
    }

    [Fact]
    public async Task An_open_request_follows_a_rotation_and_a_removed_requester_does_not_stop_the_responder()
    {
        MessageBus ann = Start("ann");
        Task<ReceivedMessage> asking = ann.RequestAsync(new Service(Jobs, "ben"), Text("ping"), Minute, null, Limit);
        await ann.ReadAsync(Jobs, null, Limit).FirstAsync(Limit);
        await RotateAsync("ben");
        await using IAsyncEnumerator<ReceivedMessage> requests = Start("ben").ServeAsync(Jobs, null, Limit)
            .GetAsyncEnumerator(Limit);
        await requests.MoveNextAsync();
        await requests.Current.ReplyAsync(Text("pong"), Limit);
        Assert.Equal("pong", (await asking).GetText());

        asking = ann.RequestManyAsync(new Service(Jobs, "ben"), Text("ping"), Minute, null, Limit).FirstAsync(Limit).AsTask();
        await requests.MoveNextAsync();
        await ChangeAsync(edit => edit.RemoveClient("ann"));
        await requests.Current.ReplyAsync(Text("pong"), Limit);
        await Assert.ThrowsAnyAsync<BftException>(() => asking);
    }

    [Fact]
    public async Task A_short_group_name_works_everywhere_and_a_removed_members_work_still_counts()
    {
        await ChangeAsync(edit => edit.AddClient(NewKey("cat")));
        MessageBus cat = Start("cat");
        await RefusesAsync("bft group add saw --add-members cat@acme", () => cat.OpenConsumerAsync(Jobs, new() { Group = "saw" }));
        await RefusesAsync("bft group edit mill@acme --add-members cat@acme", () => cat.OpenConsumerAsync(Jobs, Mill));
        await RefusesAsync("bft topic add dead/solo@acme --add-publish cat@acme`", () => cat.OpenConsumerAsync(Jobs, new() { Name = "solo" }));
        await ChangeAsync(edit => edit.SetGroup(new DirectoryGroup("mill", ["ben", "cat"])));
        await using (Consumer consumer = await cat.OpenConsumerAsync(Jobs, Mill))
        {
            await using BoundedChannel channel = await Start("ann").OpenChannelAsync(Jobs, "mill", 1, Limit);
            await channel.WriteAsync(Text("good"), Limit);
            await (await TakeAsync(consumer, "good")).AckAsync(Limit);
            await channel.WriteAsync(Text("bad"), Limit);
            await (await TakeAsync(consumer, "bad")).TermAsync("broken");
        }

        await ChangeAsync(edit => edit.RemoveClient("cat"));
        await RotateAsync("ben");
        Assert.Equal(0, (await Start("ann").GetGroupLagAsync(Jobs, "mill", Limit))!.Sum(stream => stream.Messages));
        Assert.Single(await Start("ann").GetGroupTopicsAsync("mill", [new Topic(Jobs)], Limit));
        Assert.Equal(2, (await new GroupAdmin(Start("ben"), "mill").PlanResetAsync(Jobs, StartFrom.Earliest, Limit)).Repeated);
        Assert.Single((await new GroupAdmin(Start("ben"), "mill").RetryAllDeadLettersAsync(null, Limit)).Handled);
        await using Consumer next = await Start("ben").OpenConsumerAsync(Jobs, Mill);
        await TakeAsync(next, "bad");
    }

    [Fact]
    public async Task A_rotated_client_keeps_its_own_progress_and_can_delete_its_values()
    {
        const string Table = "acme/open/table";
        MessageBus ann = Start("ann");
        await ann.PutAsync(Table, "door", Text("open"), Limit);
        await PublishAsync(ann, "one");
        await PublishAsync(ann, "two");
        await ann.ConsumeAsync(Jobs, (_, _) => Task.CompletedTask, new() { StopAfter = 1 }, Limit);
        await StopAsync(ann);

        await RotateAsync("ann");
        ann = Start("ann");
        await using Consumer consumer = await ann.OpenConsumerAsync(Jobs);
        await TakeAsync(consumer, "two");
        await ann.DeleteAsync(Table, "door", Limit);
        await using LastValueTable table = await ann.OpenTableAsync(Table, Limit);
        Assert.Empty(table.Entries);
    }

    [Fact]
    public async Task Without_witnesses_a_hosted_consumer_waits_and_a_request_times_out()
    {
        await Task.WhenAll(Enumerable.Range(0, 4).Select(Cluster.StopWitnessAsync));
        TaskCompletionSource<string> handled = new();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddBft(options => (options.ClusterFile, options.KeyFile) = (Cluster.ClusterFilePath, KeyOf("ben")))
            .AddBftConsumer(Jobs, (_, job, _) => Task.FromResult(handled.TrySetResult(job.GetText())), Mill);
        using IHost host = builder.Build();
        await host.StartAsync(Limit);
        MessageBus ann = Start("ann");
        await Assert.ThrowsAsync<ReplyTimeoutException>(() =>
            ann.RequestAsync("ben", Text("ping"), TimeSpan.FromSeconds(1), null, Limit));

        await Task.WhenAll(Enumerable.Range(0, 4).Select(witness => Cluster.StartWitnessAsync(witness, Limit)));
        await PublishAsync(ann, "job");
        Assert.Equal("job", await handled.Task.WaitAsync(Limit));
        await host.StopAsync(Limit);
    }

    private static async Task RefusesAsync(string command, Func<Task> call) =>
        Assert.Contains(command, (await Assert.ThrowsAsync<PolicyException>(call)).Message, StringComparison.Ordinal);
}
