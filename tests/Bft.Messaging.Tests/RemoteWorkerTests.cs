using System.Collections.Concurrent;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

/// <summary>Alice leads and takes no job, so all that bob gets has come through a tunnel.</summary>
public sealed class RemoteWorkerTests : GroupTest
{
    private MessageBus Bob => field ??= Cluster.CreateBus("bob");

    [Fact]
    public async Task Q4_a_worker_gets_small_large_and_encrypted_jobs_whole()
    {
        await using Consumer leader = await LeadAsync();
        await Bob.PublishEncryptionKeyAsync(cancellationToken: Limit);
        byte[] wide = RandomBytes(1_500_000);
        byte[] large = RandomBytes(2_500_000);
        await Carol.PublishAsync("jobs", Text("small", "k") with { Subject = "a/b" }, cancellationToken: Limit);
        await Carol.PublishAsync("jobs", new Message(wide) { Key = "k"u8.ToArray() }, cancellationToken: Limit);
        await Carol.PublishLargeAsync("jobs", new MemoryStream(large), new() { Key = "k" }, cancellationToken: Limit);
        List<byte[]> contents = [];

        await foreach (Job job in Bob.ConsumeAsync("jobs", Mill with { StopAfter = 4 }, Limit))
        {
            using MemoryStream read = new();
            await job.OpenRead().CopyToAsync(read, Limit);
            contents.Add(read.ToArray());
            Assert.Equal(("carol", 1, contents.Count == 4), (job.SenderName, job.DeliveryCount, job.IsEncrypted));
            await job.AckAsync(Limit);
            if (contents.Count == 3)
            {
                await Carol.PublishAsync("jobs", Text("secret"), new() { EncryptTo = ["bob"] }, Limit);
            }
        }

        byte[][] sent = ["small"u8.ToArray(), wide, large, "secret"u8.ToArray()];
        Assert.Equal(sent.Select(bytes => Sha256.Hash(bytes)), contents.Select(bytes => Sha256.Hash(bytes)));
        await StatusAsync(status => status.Open == 0);
    }

    [Fact]
    public async Task Q5_fast_jobs_of_a_few_keys_run_once_and_in_order()
    {
        const int Count = 3000;
        await using Consumer leader = await LeadAsync();
        await using (Publisher publisher = await Carol.Client.OpenPublisherAsync("jobs", cancellationToken: Limit))
        {
            for (int number = 0; number < Count; number++)
            {
                await publisher.SendAsync(new Message(BitConverter.GetBytes(number)) { Key = new[] { (byte)(number % 3) } }, Limit);
            }
        }

        ConcurrentQueue<int> done = [];
        await Bob.ConsumeAsync(
            "jobs", (job, _) => Task.Run(() => done.Enqueue(BitConverter.ToInt32(job.Payload.Span)), Limit), Mill with { Concurrency = 4, StopAfter = Count }, Limit);

        Assert.Equal(Enumerable.Range(0, Count), done.Order());
        Assert.All(done.GroupBy(number => number % 3), key => Assert.Equal(key.Order(), key));
    }

    [Fact]
    public async Task Q5_jobs_that_the_leader_cannot_decrypt_keep_their_key_and_their_delay()
    {
        await using Consumer leader = await LeadAsync();
        await Bob.PublishEncryptionKeyAsync(cancellationToken: Limit);
        SendOptions secret = new() { EncryptTo = ["bob"] };
        await Carol.PublishAsync("jobs", Text("later"), secret with { DeliverAfter = TimeSpan.FromHours(1) }, Limit);
        await Carol.PublishAsync("jobs", Text("first", "k"), secret, Limit);
        await Carol.PublishAsync("jobs", Text("second", "k"), secret, Limit);
        await using Consumer one = await Bob.OpenConsumerAsync("jobs", Mill, Limit);
        await using Consumer other = await Bob.OpenConsumerAsync("jobs", Mill, Limit);

        Job first = Assert.Single(await one.FetchAsync(1, Limit));
        await PublishAsync("jobs", "plain");
        Job plain = Assert.Single(await other.FetchAsync(1, Limit));
        await first.AckAsync(Limit);
        Job second = Assert.Single(await other.FetchAsync(1, Limit));

        Assert.Equal(["first", "plain", "second"], [first.GetText(), plain.GetText(), second.GetText()]);
    }

    [Fact]
    public async Task A_worker_s_duplicate_window_applies_although_its_leader_has_none()
    {
        await using Consumer leader = await LeadAsync();
        foreach (string id in (string[])["a", "a", "b"])
        {
            await Carol.PublishAsync("jobs", Text(id), new() { MsgId = id }, Limit);
        }

        ConcurrentQueue<string> done = [];
        await Bob.ConsumeAsync("jobs", (job, _) => Task.Run(() => done.Enqueue(job.GetText()), Limit), Mill with { DuplicateWindow = 10, StopAfter = 2 }, Limit);

        Assert.Equal(["a", "b"], done);
        await StatusAsync(status => status.Open == 0);
    }

    [Fact]
    public async Task A_worker_goes_on_while_it_announces_a_dead_letter()
    {
        await using Consumer leader = await LeadAsync();
        await PublishAsync("jobs", "bad");
        TaskCompletionSource announced = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using ManualResetEventSlim hasGoneOn = new();
        await using Consumer worker = await Bob.OpenConsumerAsync("jobs", Mill with { OnDeadLetter = Announce }, Limit);
        await (await worker.FetchAsync(1, Limit))[0].TermAsync("no luck");
        await announced.Task.WaitAsync(Limit);

        await PublishAsync("jobs", "good");
        Job next = (await worker.FetchAsync(1, Limit))[0];
        hasGoneOn.Set();

        Assert.Equal("good", next.GetText());

        void Announce(MessagePosition job, string reason)
        {
            announced.SetResult();
            hasGoneOn.Wait(Limit);
        }
    }

    [Fact]
    public async Task Q7_the_leader_writes_the_dead_letter_and_the_worker_hears_of_it()
    {
        await using Consumer leader = await LeadAsync();
        await PublishAsync("jobs", "bad");
        List<string> reasons = [];

        await Bob.ConsumeAsync(
            "jobs", (job, _) => job.TermAsync("no luck"), Mill with { StopAfter = 1, OnDeadLetter = (_, reason) => reasons.Add(reason) }, Limit);

        Assert.Equal(["no luck"], reasons);
        Assert.Equal("no luck", Assert.Single(await LettersAsync(1)).Reason);
    }

    [Fact]
    public async Task Q8_a_running_job_outlives_its_leader_and_the_status_names_both_members()
    {
        Consumer leader = await LeadAsync();
        await PublishAsync("jobs", "long");
        await using Consumer worker = await Bob.OpenConsumerAsync("jobs", Mill, Limit);
        Job running = (await worker.FetchAsync(1, Limit))[0];
        GroupTopicStatus status = await StatusAsync(seen => seen.Members.Count == 2);
        Assert.Equal([("alice", true, 0), ("bob", false, 1)], status.Members.Select(member => (member.Name, member.IsLeader, member.Jobs)));

        await leader.DisposeAsync();
        await PublishAsync("jobs", "next");
        Job next = (await worker.FetchAsync(1, Limit))[0];
        await running.AckAsync(Limit);
        await next.AckAsync(Limit);

        Assert.Equal(("next", 1), (next.GetText(), next.DeliveryCount));
        await StatusAsync(seen => seen is { Open: 0, Members: [{ Name: "bob", IsLeader: true }] });
    }

    [Fact]
    public async Task A_worker_with_other_subjects_than_its_leader_stops()
    {
        await using Consumer leader = await LeadAsync();

        MessagingStateException refusal = await Assert.ThrowsAsync<MessagingStateException>(
            () => Bob.ConsumeAsync("jobs", (_, _) => Task.CompletedTask, Mill with { Subjects = ["image/#"] }, Limit));

        Assert.Contains("other subjects", refusal.Message, StringComparison.Ordinal);
    }

    private static byte[] RandomBytes(int length)
    {
        byte[] bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return bytes;
    }

    private async Task<Consumer> LeadAsync()
    {
        Consumer leader = await Alice.OpenConsumerAsync("jobs", Mill, Limit);
        await StatusAsync(status => status.Members.Count == 1);
        return leader;
    }
}
