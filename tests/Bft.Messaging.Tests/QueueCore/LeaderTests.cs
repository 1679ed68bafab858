namespace Bft.Messaging.Tests;

/// <summary>Cases that the simulator's profile <c>groups</c> is too small or too random for.</summary>
public sealed class LeaderTests
{
    private const long TakeOverMs = 3500;

    [Fact]
    [Trait("Category", "CI")]
    public void A_group_with_65536_finished_streams_works_under_a_retention_of_4_MB()
    {
        const int Streams = 65_536;
        MemoryGroup group = new(retainBytes: 4_000_000);
        MemoryGroup.Host first = group.Elect();
        Worker worker = group.Hire();
        int done = 0;
        foreach (int[] streams in Enumerable.Range(0, Streams).Chunk(64))
        {
            Read(first, [.. streams.Select(stream => JobIn(stream, batch: 0))]);
            done += Work(group, first, worker);
        }

        first.Leader.Stop();
        group.Run(first, 0);
        Assert.Equal((Streams, true, null), (done, group.HasDeleted, first.Leader.OversizedBytes));

        MemoryGroup.Host second = group.Elect();
        group.Run(second, TakeOverMs, worker);
        Assert.DoesNotContain(Enumerable.Range(0, Streams), stream => second.Leader.Intake.PositionIn(JobIn(stream, 0).Id.Stream) != new Offset(1, 0));
        Read(second, JobIn(stream: 7, batch: 1));
        group.Run(second, 0, worker);

        Assert.InRange(group.Last.Payload.Length, 1, 100);
        Assert.Equal((1, false), (Work(group, second, worker), second.Leader.HasLostProgress));
    }

    [Fact]
    public void Q5_a_job_waits_for_an_earlier_one_with_its_key_although_the_job_between_them_is_deleted()
    {
        MemoryGroup group = new() { Settings = MemoryGroup.Usual with { AllowsGaps = true } };
        MemoryGroup.Host host = group.Elect();
        Worker worker = group.Hire();
        Read(host, JobIn(stream: 1, batch: 0));
        Work(group, host, worker);
        JobFacts[] row = [.. Enumerable.Range(0, 3).Select(batch => JobIn(stream: 2, (ulong)batch) with { Key = 7 })];
        Read(host, row);
        host.Step([worker]);

        host.Leader.Intake.OnDeleted(row[1].Id.Range(endsBatch: true));
        group.Run(host, 0, worker);
        JobDelivery first = worker.TryTake()!;
        Assert.Equal((row[0].Id, true), (first.Id, worker.HasWaitingJobs));
        worker.Fail(first, "It has failed.", delayMs: 60_000);

        Assert.Null(worker.TryTake());
    }

    [Fact]
    public void Q3_a_deposed_leaders_late_mark_does_not_hide_that_a_job_has_begun()
    {
        MemoryGroup group = new();
        Worker crashing = group.Hire();
        Worker surviving = group.Hire();
        MemoryGroup.Host deposed = group.Elect();
        group.Run(deposed, 0, surviving);
        Read(deposed, JobIn(stream: 1, batch: 0));
        OutgoingRecord? late = deposed.Leader.TryTakeRecord();

        MemoryGroup.Host second = group.Elect();
        group.Run(second, TakeOverMs, crashing);
        Read(second, JobIn(stream: 1, batch: 0));
        group.Run(second, 0, crashing);
        Assert.Equal(1, crashing.TryTake()!.Number);
        Assert.True(deposed.Store(late));

        MemoryGroup.Host third = group.Elect();
        group.Run(third, TakeOverMs);
        Read(third, JobIn(stream: 1, batch: 0));
        group.Run(third, 2 * Workers.SilenceMs, surviving);
        Assert.Equal(2, surviving.TryTake()!.Number);
    }

    [Theory]
    [InlineData(false, new[] { 0, 2 })]
    [InlineData(true, new[] { 0, 1, 2 })]
    public void Q5_other_senders_pass_one_whose_share_is_full_only_without_an_order(bool isOrdered, int[] expected)
    {
        MemoryGroup group = new() { Settings = MemoryGroup.Usual with { OpenMax = 1, SenderOf = stream => $"{stream}" } };
        MemoryGroup.Host host = group.Elect();
        JobIntake intake = host.Leader.Intake;
        Worker worker = group.Hire();
        JobFacts[] topic = [JobIn(stream: 1, batch: 0), JobIn(stream: 1, batch: 1), JobIn(stream: 2, batch: 0)];
        List<int> read = [];
        foreach ((int place, JobFacts job) in topic.Index())
        {
            if (intake.TryPass(job.Id.Range(endsBatch: true), subject: "", isOrdered))
            {
                continue;
            }

            if (!intake.HasRoom)
            {
                Assert.Equal($"{topic[0].Id.Stream}", intake.PausedSender);
                Assert.Equal((1, true), (Work(group, host, worker), intake.HasRoom));
            }

            Read(host, job);
            read.Add(place);
        }

        Assert.Equal(expected, read);
    }

    [Fact]
    public void Q5_a_delayed_job_does_not_pass_a_failed_one_under_a_new_leader()
    {
        MemoryGroup group = new();
        Worker worker = group.Hire();
        JobFacts delayed = JobIn(stream: 1, batch: 0) with { Key = 7, DueMs = 1000 };
        JobFacts failing = JobIn(stream: 1, batch: 1) with { Key = 7 };
        MemoryGroup.Host first = group.Elect();
        Read(first, delayed, failing);
        group.Run(first, 0, worker);
        worker.Fail(worker.TryTake()!, "", delayMs: 60_000);
        group.Run(first, 0, worker);

        MemoryGroup.Host second = group.Elect();
        group.Run(second, TakeOverMs, worker);
        Read(second, delayed);
        group.Run(second, 1000, worker);
        Read(second, failing);
        second.Leader.Intake.OnEndReached();
        Assert.Equal(0, Work(group, second, worker));

        group.Run(second, 60_000, worker);
        JobDelivery again = worker.TryTake()!;
        Assert.Equal(2, again.Number);
        worker.Ack(again);
        Assert.Equal(1, Work(group, second, worker));
    }

    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 1)]
    public void Q5_another_senders_job_shows_a_delayed_jobs_place_only_in_an_order(bool isOrdered, int firstStream)
    {
        MemoryGroup group = new() { Settings = MemoryGroup.Usual with { SenderOf = stream => $"{stream}" } };
        MemoryGroup.Host host = group.Elect();
        Worker worker = group.Hire();
        group.Pass(2000);

        Read(host, JobIn(stream: 1, batch: 0) with { Key = 7, DueMs = 1000, IsOrdered = isOrdered });
        host.Leader.Intake.OnRead(JobIn(stream: 2, batch: 0) with { Key = 7, IsOrdered = isOrdered }, "job", sentMs: 1500);
        group.Run(host, 0, worker);

        Assert.Equal(JobIn(firstStream, batch: 0).Id, worker.TryTake()!.Id);
    }

    [Fact]
    public void R12_a_due_job_that_was_read_before_a_gap_runs_before_the_leader_stops()
    {
        MemoryGroup group = new();
        MemoryGroup.Host host = group.Elect();
        group.Pass(1000);
        Read(host, JobIn(stream: 1, batch: 0) with { Key = 7, DueMs = 1000 });

        host.Leader.Intake.OnDeleted(JobIn(stream: 1, batch: 1).Id.Range(endsBatch: true));

        Assert.Equal((1, true), (Work(group, host, group.Hire()), host.Leader.IsAtGap));
    }

    [Fact]
    public void Q5_delayed_jobs_that_fill_a_share_of_an_ordered_topic_do_not_wait_for_its_end()
    {
        MemoryGroup group = new() { Settings = MemoryGroup.Usual with { OpenMax = 1 } };
        MemoryGroup.Host host = group.Elect();
        group.Pass(1000);
        Read(host, JobIn(stream: 1, batch: 0) with { Key = 7, DueMs = 1000 });

        Assert.False(host.Leader.Intake.TryPass(JobIn(stream: 1, batch: 1).Id.Range(endsBatch: true), subject: "", isOrdered: true));

        Assert.Equal(1, Work(group, host, group.Hire()));
    }

    [Fact]
    public void A_job_that_must_run_alone_holds_up_only_one_busy_worker()
    {
        MemoryGroup group = new() { Settings = MemoryGroup.Usual with { MaxDeliver = 1 } };
        MemoryGroup.Host host = group.Elect();
        Worker[] workers = [group.Hire(handlers: 1), group.Hire(handlers: 1), group.Hire(handlers: 1)];
        Read(host, JobIn(1, 0), JobIn(2, 0), JobIn(3, 0));
        group.Run(host, 0, workers);
        JobDelivery[] running = [.. workers.Select(worker => worker.TryTake()!)];
        group.Run(host, Workers.SilenceMs + 1000, workers[..2]);

        Read(host, JobIn(4, 0), JobIn(5, 0));
        group.Run(host, 0, workers[..2]);
        int drained = Array.FindIndex(workers[..2], worker => !worker.HasWaitingJobs);
        Assert.Equal(JobIn(4, 0).Id, workers[1 - drained].TryTake()?.Id);

        workers[drained].Ack(running[drained]);
        group.Run(host, 0, workers[..2]);
        Assert.Equal(running[2].Id, workers[drained].TryTake()?.Id);
    }

    [Fact]
    public void Q4_after_a_late_answer_a_worker_fetches_a_long_job_by_itself()
    {
        MemoryGroup group = new();
        MemoryGroup.Host host = group.Elect();
        Worker worker = group.Hire();
        Read(host, JobIn(1, 0) with { Bytes = 700_000 });
        group.Run(host, 0, worker);
        Assert.Equal((true, 0), (worker.HasWaitingJobs, worker.ToLoad.Count));

        group.Pass(WorkerSession.HeartbeatMs + WorkerSession.AnswerTimeoutMs);
        group.Run(host, 500, worker);

        Assert.Equal(JobIn(1, 0).Id, Assert.Single(worker.ToLoad).Id);
    }

    [Fact]
    public void Q2_a_leader_that_has_left_is_followed_at_once_and_one_that_has_crashed_after_its_lease()
    {
        MemoryGroup group = new();
        MemoryGroup.Host first = group.Elect();
        group.Run(first, 0);
        first.Leader.Stop();
        group.Run(first, 0);
        MemoryGroup.Host second = group.Elect();
        group.Run(second, 0);
        Assert.Equal((true, TermPhase.Leading), (first.Leader.HasLeft, second.Leader.Term.Phase));

        MemoryGroup.Host third = group.Elect();
        group.Run(third, Lease.LengthMs);
        Assert.Equal(TermPhase.Waiting, third.Leader.Term.Phase);
        group.Run(third, TakeOverMs - Lease.LengthMs);
        Assert.Equal(TermPhase.Leading, third.Leader.Term.Phase);
    }

    [Fact]
    public void Q3_a_leader_that_has_not_heard_of_its_successor_hands_out_no_job()
    {
        MemoryGroup group = new();
        MemoryGroup.Host sleeper = group.Elect();
        Worker loyal = group.Hire();
        group.Run(sleeper, 0, loyal);
        MemoryGroup.Host successor = group.Elect();
        Worker other = group.Hire();
        Read(successor, JobIn(stream: 1, batch: 0));
        group.Run(successor, TakeOverMs, other);
        Assert.Equal(1, Work(group, successor, other));

        sleeper.IsDeaf = true;
        Read(sleeper, JobIn(stream: 1, batch: 0));
        group.Run(sleeper, 1000, loyal);

        Assert.Null(loyal.TryTake());
    }

    [Fact]
    public void Q8_running_jobs_outlive_their_leader_and_those_of_a_dead_worker_come_again()
    {
        MemoryGroup group = new();
        JobFacts[] jobs = [.. Enumerable.Range(0, 1000).Select(stream => JobIn(stream, batch: 0))];
        Worker[] workers = [.. jobs.Select(_ => group.Hire(handlers: 1))];
        MemoryGroup.Host first = group.Elect();
        Read(first, jobs);
        group.Run(first, 100, workers);
        JobDelivery[] running = [.. workers.Select(worker => worker.TryTake()!)];
        foreach (Worker worker in workers)
        {
            worker.Demand = 0;
        }

        MemoryGroup.Host second = group.Elect();
        Read(second, jobs);
        Worker spare = group.Hire();
        group.Run(second, 9000, [spare, .. workers[1..]]);
        Assert.Null(spare.TryTake());
        group.Run(second, 2000, [spare, .. workers[1..]]);

        JobDelivery again = spare.TryTake()!;
        Assert.Equal((running[0].Id, 2, null), (again.Id, again.Number, spare.TryTake()));
    }

    [Fact]
    public void A_running_job_keeps_its_key_although_retention_deletes_it_and_another_member_leads()
    {
        MemoryGroup group = new() { Settings = MemoryGroup.Usual with { AllowsGaps = true } };
        JobFacts first = JobIn(stream: 1, batch: 0) with { Key = 7 };
        Worker busy = group.Hire();
        JobDelivery running = Begin(group, busy, first);

        MemoryGroup.Host newcomer = group.Elect();
        Worker idle = group.Hire();
        Assert.True(newcomer.Leader.Intake.OnDeleted(first.Id.Range(endsBatch: true)));
        Read(newcomer, JobIn(stream: 1, batch: 1) with { Key = 7 });
        group.Run(newcomer, TakeOverMs, busy, idle);
        Assert.Null(idle.TryTake());

        busy.Fail(running, "It failed.", delayMs: 3_600_000);
        group.Run(newcomer, 1500, busy, idle);
        Assert.Equal(1, Work(group, newcomer, idle));
    }

    [Fact]
    public void R12_a_gap_stops_the_leader_only_when_the_jobs_before_it_have_ended()
    {
        MemoryGroup group = new();
        MemoryGroup.Host host = group.Elect();
        JobFacts[] row = [.. Enumerable.Range(0, 3).Select(batch => JobIn(stream: 1, (ulong)batch) with { Key = 7 })];
        Read(host, row[0], row[1]);
        host.Leader.Intake.OnDeleted(row[2].Id.Range(endsBatch: true));
        group.Run(host, 60_000);
        Worker[] workers = [group.Hire(handlers: 1), group.Hire(handlers: 1)];

        foreach (JobFacts job in row[..2])
        {
            Assert.False(host.Leader.IsAtGap);
            group.Run(host, 0, workers);
            Worker worker = workers.Single(one => one.HasWaitingJobs);
            JobDelivery running = worker.TryTake()!;
            worker.Demand = 0;
            group.Run(host, 5000, workers);
            Assert.Equal((job.Id, false), (running.Id, host.Leader.IsAtGap));
            worker.Ack(running);
            worker.Demand = 1;
            group.Run(host, 0, workers);
        }

        Assert.True(host.Leader.IsAtGap);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void R12_a_deleted_job_that_a_worker_runs_is_a_gap_only_if_it_fails_there(bool fails)
    {
        MemoryGroup group = new();
        JobFacts job = JobIn(stream: 1, batch: 0);
        Worker busy = group.Hire();
        JobDelivery running = Begin(group, busy, job);
        MemoryGroup.Host newcomer = group.Elect();
        newcomer.Leader.Intake.OnDeleted(job.Id.Range(endsBatch: true));
        group.Run(newcomer, TakeOverMs, busy);
        Assert.Null(newcomer.Leader.Intake.Gap);

        if (fails)
        {
            busy.Fail(running, "It failed.", delayMs: 3_600_000);
        }
        else
        {
            busy.Ack(running);
        }

        group.Run(newcomer, 1500, busy);
        Assert.Equal(fails, newcomer.Leader.Intake.Gap is not null);
    }

    [Fact]
    public void A_failed_job_that_retention_has_deleted_no_longer_holds_up_its_key()
    {
        MemoryGroup group = new() { Settings = MemoryGroup.Usual with { AllowsGaps = true } };
        MemoryGroup.Host host = group.Elect();
        Worker worker = group.Hire();
        JobFacts failed = JobIn(stream: 1, batch: 0) with { Key = 7 };
        Read(host, failed, JobIn(stream: 1, batch: 1) with { Key = 7 });
        group.Run(host, 0, worker);
        worker.Fail(worker.TryTake()!, "It failed.", delayMs: 3_600_000);

        group.Run(host, 11_000, worker);
        Assert.Equal(0, Work(group, host, worker));
        Assert.Equal(failed.Id, Assert.Single(host.Leader.Intake.Wanted()).Id);
        host.Leader.Intake.OnDeleted(failed.Id.Range(endsBatch: false));

        Assert.Equal(1, Work(group, host, worker));
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 10)]
    public void After_two_crashes_jobs_run_alone_unless_the_worker_only_passes_them_on(bool isolatesSuspects, int running)
    {
        MemoryGroup group = new() { Settings = MemoryGroup.Usual with { IsolatesSuspects = isolatesSuspects } };
        MemoryGroup.Host host = group.Elect();
        Read(host, [.. Enumerable.Range(0, 10).Select(stream => JobIn(stream, batch: 0))]);

        Assert.Equal([10, 10, running], [TakeAndCrash(), TakeAndCrash(), TakeAndCrash()]);

        int TakeAndCrash()
        {
            Worker worker = group.Hire();
            int taken = 0;
            group.Run(host, 0, worker);
            while (worker.TryTake() is not null)
            {
                taken++;
            }

            group.Run(host, Workers.SilenceMs + 1000);
            return taken;
        }
    }

    [Fact]
    public void Q7_the_reason_for_an_encrypted_job_stays_at_its_worker()
    {
        MemoryGroup group = new();
        Worker worker = group.Hire();
        JobDelivery job = Begin(group, worker, JobIn(stream: 1, batch: 0));
        job.IsSecret = true;
        worker.Demand = 1;

        worker.Fail(job, "The card 4111 is invalid.", delayMs: null);

        JobResult result = Assert.Single(worker.TryTakeReport()!.Results);
        Assert.Equal((JobOutcome.Dead, ""), (result.Outcome, result.Reason));
    }

    private static JobFacts JobIn(int stream, ulong batch)
    {
        StreamKey key = new(Hashes.Mix((ulong)stream), (uint)(Hashes.Mix(~(ulong)stream) >> 32));
        return new JobFacts(new JobId(key, new Offset(batch, 0)), DueMs: 0, Key: 0, Bytes: 10, EndsBatch: true);
    }

    private static void Read(MemoryGroup.Host host, params JobFacts[] jobs)
    {
        foreach (JobFacts job in jobs)
        {
            host.Leader.Intake.OnRead(job, "job");
        }
    }

    /// <summary>Begins a job under a leader that then crashes.</summary>
    private static JobDelivery Begin(MemoryGroup group, Worker worker, JobFacts job)
    {
        MemoryGroup.Host host = group.Elect();
        Read(host, job);
        group.Run(host, 0, worker);
        JobDelivery delivery = worker.TryTake()!;
        worker.Demand = 0;
        return delivery;
    }

    private static int Work(MemoryGroup group, MemoryGroup.Host host, Worker worker)
    {
        group.Run(host, 0, worker);
        int done = 0;
        for (; worker.TryTake() is { } delivery; done++)
        {
            worker.Ack(delivery);
        }

        group.Run(host, 0, worker);
        return done;
    }
}
