using System.Collections.Concurrent;
using System.Text;
using Bft.Client;
using Bft.Protocol.Bodies;
using Microsoft.Extensions.Time.Testing;

namespace Bft.Messaging.Tests;

public sealed class QueueTests : ClusterTest
{
    private static readonly ConsumeOptions Workers = new() { Group = "workers" };

    [Fact]
    public async Task A_job_that_is_not_acknowledged_comes_again_with_its_count_after_a_restart()
    {
        MessageBus bus = await PublishAsync("a", "b", "c");
        await using (Consumer first = await bus.OpenConsumerAsync("jobs"))
        {
            await (await NextAsync(first)).AckAsync();
            Assert.Equal("b", (await NextAsync(first)).GetText());
        }

        await using Consumer second = await bus.OpenConsumerAsync("jobs");
        Job[] rest = [await NextAsync(second), await NextAsync(second)];

        Assert.Equal([("b", 2, true), ("c", 1, false)], rest.Select(job => (job.GetText(), job.DeliveryCount, job.IsRedelivery)).Order());
    }

    [Fact]
    public async Task A_failing_job_holds_back_its_key_until_it_is_a_dead_letter()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await bus.PublishAsync("jobs", Text("bad", "k"));
        await bus.PublishAsync("jobs", Text("next", "k"));
        await using Consumer consumer = await bus.OpenConsumerAsync("jobs", Workers with { MaxDeliver = 3, AckWait = TimeSpan.FromSeconds(1) });

        Job late = Assert.Single(await consumer.FetchAsync(10, Limit));
        Job second = await NextAsync(consumer);
        await second.NakAsync(TimeSpan.FromMilliseconds(50));
        Job third = await NextAsync(consumer);
        await third.NakAsync(reason: "no luck");
        Job next = await NextAsync(consumer);
        ReceivedMessage dead = await bus.ReadAsync("dead/workers").FirstAsync(Limit);

        Assert.Equal([("bad", 1), ("bad", 2), ("bad", 3), ("next", 1)], new[] { late, second, third, next }.Select(job => (job.GetText(), job.DeliveryCount)));
        Assert.Equal("bad", dead.GetText());
        Assert.Equal("3", Encoding.UTF8.GetString(dead.Headers.Single(header => header.Name == "dead-deliveries").Value.Span));
    }

    [Fact]
    public async Task Members_share_the_jobs_in_order_per_key_and_a_new_member_continues_after_them()
    {
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(Limit);
        ConcurrentQueue<(string Member, int Job)> done = [];
        Task working = Task.WhenAll(((string[])["alice", "bob"]).Select(name => Cluster.CreateBus(name).ConsumeAsync(
            "jobs", (job, _) => Task.Run(() => done.Enqueue((name, int.Parse(job.Payload.Span, provider: null))), CancellationToken.None),
            Workers with { Concurrency = 4 }, stop.Token)));
        MessageBus carol = Cluster.CreateBus("carol");
        int count = 0;
        for (; count < 200 || done.DistinctBy(one => one.Member).Count() < 2; count++)
        {
            await carol.PublishAsync("jobs", Text(FormattableString.Invariant($"{count}"), FormattableString.Invariant($"k{count % 20}")), cancellationToken: Limit);
        }

        while (done.DistinctBy(one => one.Job).Count() < count)
        {
            await Task.Delay(20, Limit);
        }

        await Task.Delay(500, Limit);
        await stop.CancelAsync();
        await working.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await carol.PublishAsync("jobs", Text("new"));

        Assert.All(done.Select(one => one.Job).Distinct().GroupBy(job => job % 20), key => Assert.Equal(key.Order(), key));
        Assert.Equal("new", (await carol.ConsumeAsync("jobs", Workers).FirstAsync(job => job.DeliveryCount == 1, Limit)).GetText());
    }

    [Fact]
    public async Task A_message_with_a_malformed_header_becomes_a_dead_letter_and_the_next_is_handled()
    {
        await using Publisher publisher = await Cluster.Connect("alice").OpenPublisherAsync("jobs");
        await publisher.PublishAsync(Text("poison") with { Headers = [new MessageHeader("bft-time", "soon"u8.ToArray())] });
        await publisher.PublishAsync(Text("good"));
        MessageBus bus = Cluster.CreateBus("bob");
        TaskCompletionSource<string> handled = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(Limit);

        Task working = bus.ConsumeAsync("jobs", (job, _) => Task.FromResult(handled.TrySetResult(job.GetText())), Workers, stop.Token);

        Assert.Equal("good", await handled.Task.WaitAsync(Limit));
        Assert.Equal("poison", (await bus.ReadAsync("dead/workers").FirstAsync(Limit)).GetText());
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => working);
    }

    [Fact]
    public async Task A_writer_waits_while_the_channel_is_full()
    {
        await using BoundedChannel channel = await Cluster.CreateBus("alice").OpenChannelAsync("jobs", "workers", capacity: 2);
        await channel.WriteAsync(Text("a"), Limit);
        await channel.WriteAsync(Text("b"), Limit);
        Task<PublishTicket> third = channel.WriteAsync(Text("c"), Limit).AsTask();
        await using Consumer consumer = await Cluster.CreateBus("bob").OpenConsumerAsync("jobs", Workers);
        Job[] both = [await NextAsync(consumer), await NextAsync(consumer)];
        await Task.Delay(300, Limit);

        Assert.False(third.IsCompleted);
        await both[0].AckAsync();
        await third;
        Assert.Equal("c", (await NextAsync(consumer)).GetText());
    }

    [Fact]
    public async Task A_writer_that_continues_a_stream_does_not_wait_for_a_delayed_job_in_it()
    {
        await using (MessageBus earlier = Cluster.Connect("alice").CreateBus())
        {
            await earlier.PublishAsync("jobs", Text("tomorrow"), new() { DeliverAfter = TimeSpan.FromDays(1) });
        }

        await using BoundedChannel channel = await Cluster.CreateBus("alice").OpenChannelAsync("jobs", "workers", capacity: 8);
        await using Consumer consumer = await Cluster.CreateBus("bob").OpenConsumerAsync("jobs", Workers);
        Assert.False((await (await channel.WriteAsync(Text("a"), Limit)).Certified).Sequence.IsFirst);
        await (await NextAsync(consumer)).AckAsync();

        await channel.WriteAsync(Text("b"), Limit);
        Assert.Equal("b", (await NextAsync(consumer)).GetText());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Q5_a_worker_that_starts_late_runs_delayed_jobs_where_they_became_due(bool isGroup)
    {
        FakeTimeProvider time = new(DateTimeOffset.UtcNow.AddDays(-1));
        await using MessageBus shop = Cluster.Connect("alice").CreateBus(new BusOptions { Time = time });
        SendOptions offer = new() { Key = "offer" };
        await shop.PublishAsync("jobs", Text("archive"), offer with { DeliverAfter = TimeSpan.FromHours(5) });
        await shop.PublishAsync("jobs", Text("expire"), offer with { DeliverAfter = TimeSpan.FromHours(1) });
        await shop.PublishAsync("jobs", Text("accept in time"), offer);
        time.Advance(TimeSpan.FromHours(2));
        await shop.PublishAsync("jobs", Text("accept too late"), offer);

        await using Consumer consumer = await Cluster.CreateBus("bob")
            .OpenConsumerAsync("jobs", isGroup ? Workers : new ConsumeOptions { Name = "alone" });

        foreach (string expected in (string[])["accept in time", "expire", "accept too late", "archive"])
        {
            Job job = await NextAsync(consumer);
            Assert.Equal(expected, job.GetText());
            await job.AckAsync();
        }
    }

    [Fact]
    public async Task A_job_that_is_given_back_waits_behind_the_others()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await bus.PublishAsync("jobs", Text("not yet"));
        await bus.PublishAsync("jobs", Text("other"));
        await using Consumer consumer = await bus.OpenConsumerAsync("jobs", Workers with { MaxDeliver = int.MaxValue });

        for (Job job = await NextAsync(consumer); job.GetText() != "other"; job = await NextAsync(consumer))
        {
            await job.NakAsync();
        }
    }

    [Fact]
    public async Task A_group_without_a_policy_is_refused_with_the_lines_to_add()
    {
        PolicyException refused = await Assert.ThrowsAsync<PolicyException>(() => Cluster.CreateBus("bob").OpenConsumerAsync("jobs", new() { Group = "mill" }));

        Assert.Contains("\n  \"group/mill\": {publish: [\"bob\"]", refused.Message, StringComparison.Ordinal);
    }

    private async Task<Job> NextAsync(Consumer consumer) => (await consumer.FetchAsync(1, Limit))[0];

    private async Task<MessageBus> PublishAsync(params string[] jobs)
    {
        MessageBus bus = Cluster.CreateBus("alice");
        foreach (string job in jobs)
        {
            await bus.PublishAsync("jobs", Text(job));
        }

        return bus;
    }
}
