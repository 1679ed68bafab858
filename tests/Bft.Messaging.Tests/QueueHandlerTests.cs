using System.Collections.Concurrent;

namespace Bft.Messaging.Tests;

/// <summary>Handlers that are slow, that fail, or that cannot work at all.</summary>
[Trait("Category", "CI")]
public sealed class QueueHandlerTests : ClusterTest
{
    private static readonly ConsumeOptions Workers = new() { Group = "workers" };

    [Fact]
    public async Task An_idle_worker_takes_all_jobs_that_wait_beside_a_long_one()
    {
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(Limit);
        TaskCompletionSource began = new(TaskCreationOptions.RunContinuationsAsynchronously);
        ConcurrentQueue<(string Worker, string Job)> done = [];
        Task working = Task.WhenAll(((string[])["alice", "bob"]).Select(name => Cluster.CreateBus(name).ConsumeAsync(
            "jobs", (job, token) => HandleAsync(name, job, token), Workers with { AckWait = Timeout.InfiniteTimeSpan }, stop.Token)));
        MessageBus carol = Cluster.CreateBus("carol");
        while (done.DistinctBy(one => one.Worker).Count() < 2)
        {
            await carol.PublishTextAsync("jobs", "warm", cancellationToken: Limit);
            await Task.Delay(50, Limit);
        }

        await carol.PublishTextAsync("jobs", "long");
        await began.Task.WaitAsync(Limit);
        await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => carol.PublishTextAsync("jobs", "short")));
        while (done.Count(one => one.Job == "short") < 40)
        {
            await Task.Delay(20, Limit);
        }

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => working);

        Task HandleAsync(string worker, Job job, CancellationToken token)
        {
            done.Enqueue((worker, job.GetText()));
            return job.GetText() == "long" && began.TrySetResult() ? Task.Delay(Timeout.Infinite, token) : Task.CompletedTask;
        }
    }

    [Fact]
    public async Task A_handler_that_overruns_is_told_to_stop_and_is_awaited_and_its_success_counts()
    {
        ConcurrentQueue<string> events = [];
        MessageBus bus = Cluster.CreateBus("alice");
        await bus.PublishAsync("jobs", Text("slow", "k"));
        await bus.PublishAsync("jobs", Text("next", "k"));
        ConsumeOptions options = Workers with { AckWait = TimeSpan.FromMilliseconds(100), Concurrency = 2, MaxDeliver = 1, StopAfter = 2 };

        await bus.ConsumeAsync("jobs", HandleAsync, options with { OnDeadLetter = (_, reason) => events.Enqueue(reason) }, Limit);

        Assert.Equal(["slow began", "slow ended", "next began", "next ended"], events);

        async Task HandleAsync(Job job, CancellationToken token)
        {
            events.Enqueue($"{job.GetText()} began");
            await Task.Delay(Timeout.Infinite, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            await Task.Delay(300, Limit);
            events.Enqueue($"{job.GetText()} ended");
        }
    }

    [Fact]
    public async Task A_large_job_stays_readable_after_its_time_is_over_and_its_late_acknowledgement_counts()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await bus.PublishLargeAsync("jobs", new MemoryStream(new byte[1_500_000]), cancellationToken: Limit);
        await using (Consumer consumer = await bus.OpenConsumerAsync("jobs", Workers with { AckWait = TimeSpan.FromSeconds(1), MaxDeliver = 1000 }))
        {
            Job late = (await consumer.FetchAsync(1, Limit))[0];
            Assert.Equal(2, (await consumer.FetchAsync(1, Limit))[0].DeliveryCount);

            await late.OpenRead().ReadExactlyAsync(new byte[1_500_000], Limit);
            await late.AckAsync();
        }

        await bus.PublishTextAsync("jobs", "new");

        Assert.Equal("new", (await bus.ConsumeAsync("jobs", Workers).FirstAsync(Limit)).GetText());
    }

    [Fact]
    public async Task A_senders_large_jobs_wait_for_room_on_the_disk()
    {
        MessageBus bus = Cluster.CreateBus("alice", new() { SpoolBytesPerSenderMax = 2_000_000 });
        await bus.PublishLargeAsync("jobs", new MemoryStream(new byte[1_500_000]), cancellationToken: Limit);
        await bus.PublishLargeAsync("jobs", new MemoryStream(new byte[1_500_000]), cancellationToken: Limit);
        await using Consumer consumer = await bus.OpenConsumerAsync("jobs", Workers with { AckWait = Timeout.InfiniteTimeSpan });

        Job first = Assert.Single(await consumer.FetchAsync(2, Limit));
        Task<IReadOnlyList<Job>> next = consumer.FetchAsync(1, Limit);
        await Task.Delay(500, Limit);
        Assert.False(next.IsCompleted);
        await first.AckAsync();

        Assert.Equal([1_500_000, 1_500_000], new[] { first, (await next)[0] }.Select(job => job.Length));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_job_above_the_spool_limit_stops_its_workers_and_stays_open(bool isGivenUp)
    {
        MessageBus small = Cluster.CreateBus("alice", new() { SpoolBytesPerSenderMax = 1_000_000 });
        ConsumeOptions once = Workers with { MaxDeliver = 1, StopAfter = 1 };
        await small.PublishLargeAsync("jobs", new MemoryStream(new byte[1_500_000]), cancellationToken: Limit);

        for (int run = 0; run < 3; run++)
        {
            WorkerSetupException stop = await Assert.ThrowsAsync<WorkerSetupException>(
                () => small.ConsumeAsync("jobs", (_, _) => Task.CompletedTask, once, Limit));
            Assert.Contains("--spool-bytes 1500000", stop.Message, StringComparison.Ordinal);
        }

        Assert.Empty((await new GroupAdmin(small, "workers").ListDeadLettersAsync(null, Limit)).Letters);
        await using Consumer next = await (isGivenUp ? small : Cluster.CreateBus("bob"))
            .OpenConsumerAsync("jobs", Workers with { MaxDeliver = 1, AllowGaps = isGivenUp });
        Job job = Assert.Single(await next.FetchAsync(1, Limit));
        Assert.Equal(isGivenUp ? MessageErrorKind.IncompleteParts : null, job.Error?.Kind);
        Assert.Equal(1, job.DeliveryCount);
    }

    [Fact]
    public async Task More_large_jobs_than_a_connection_has_calls_can_be_fetched_at_once()
    {
        const int Count = 70;
        MessageBus bus = Cluster.CreateBus("alice");
        await Task.WhenAll(Enumerable.Range(0, Count).Select(_ => bus.PublishLargeAsync("jobs", new MemoryStream([7]), cancellationToken: Limit)));
        await using Consumer consumer = await bus.OpenConsumerAsync("jobs", Workers with { AckWait = Timeout.InfiniteTimeSpan });

        List<Job> jobs = [];
        while (jobs.Count < Count)
        {
            jobs.AddRange(await consumer.FetchAsync(Count, Limit));
        }

        Assert.All(jobs, job => Assert.Equal(7, job.OpenRead().ReadByte()));
    }

    [Fact]
    public async Task A_handler_that_cannot_work_stops_the_consumer_and_its_delivery_is_not_counted()
    {
        MessageBus bus = Cluster.CreateBus("alice");
        await bus.PublishAsync("jobs", Text("job"));

        await Assert.ThrowsAsync<WorkerSetupException>(() => bus.ConsumeAsync(
            "jobs", (_, _) => throw new WorkerSetupException("There is no database."), Workers with { Concurrency = 2, MaxDeliver = 1 }, Limit));

        Assert.Equal(1, (await bus.ConsumeAsync("jobs", Workers).FirstAsync(Limit)).DeliveryCount);
    }

    [Fact]
    public void The_default_delay_grows_and_one_that_was_set_stays_fixed_unless_a_factor_is_set_too()
    {
        ConsumeOptions set = new() { RetryDelay = TimeSpan.FromSeconds(2) };

        Assert.Equal([1, 8, 64, 512, 600, 600], SecondsOf(new ConsumeOptions()));
        Assert.Equal([2, 2, 2, 2, 2, 2], SecondsOf(set));
        Assert.Equal([2, 4, 8, 10, 10, 10], SecondsOf(set with { RetryBackoff = 2, RetryDelayMax = TimeSpan.FromSeconds(10) }));

        static IEnumerable<double> SecondsOf(ConsumeOptions options) =>
            ((int[])[1, 2, 3, 4, 5, int.MaxValue]).Select(count => options.RetryDelayAfter(count).TotalSeconds);
    }
}
