namespace Bft.Messaging.Tests;

/// <summary>Cases that the simulator's profile <c>groups</c> is too small or too random for.</summary>
public sealed class QueueMemberTests
{
    [Fact]
    [Trait("Category", "CI")]
    public void A_group_with_65536_finished_streams_works_under_a_retention_of_4_MB()
    {
        const int Streams = 65_536;
        MemoryGroup group = new(retainBytes: 4_000_000);
        MemoryGroup.Host first = group.Join();
        int done = 0;
        foreach (int[] streams in Enumerable.Range(0, Streams).Chunk(128))
        {
            Array.ForEach(streams, stream => first.Member.Intake.OnRead(JobIn(stream, batch: 0), "job"));
            done += Work(group, first);
        }

        first.Store(first.Member.End());
        Assert.Equal((Streams, true, null), (done, group.HasDeleted, first.Member.OversizedBytes));

        MemoryGroup.Host second = group.Join();
        group.Settle(second);
        Assert.DoesNotContain(Enumerable.Range(0, Streams), stream => second.Member.Intake.PositionIn(JobIn(stream, 0).Id.Stream) != new Offset(1, 0));
        second.Member.Intake.OnRead(JobIn(stream: 7, batch: 1), "job");
        OutgoingRecord claim = second.Next()!;
        second.Store(claim);

        Assert.InRange(Assert.Single(claim.Parts).Length, 1, 100);
        Assert.Equal((1, false), (Work(group, second), second.Member.HasLostProgress));
    }

    [Fact]
    public void A_newcomer_to_a_large_idle_group_does_not_make_every_member_write()
    {
        MemoryGroup group = new(retainBytes: long.MaxValue);
        List<MemoryGroup.Host> members = [];
        int written = 0;
        while (members.Count < 60)
        {
            written = group.Written;
            members.Add(group.Join());
            group.Settle([.. members]);
        }

        Assert.InRange(group.Written - written, 1, 10);
        Assert.All(members, host => Assert.Equal(60, host.Member.MemberCount));
    }

    [Fact]
    public void An_idle_owner_whose_records_were_deleted_and_a_newcomer_do_not_both_run_a_job()
    {
        MemoryGroup group = new(retainBytes: 200_000);
        MemoryGroup.Host idle = group.Join(), busy = group.Join(topic: 'b');
        group.Settle(idle, busy);

        // A member of another topic writes a snapshot, and retention deletes everything before it.
        for (ulong batch = 0; batch < 100; batch++)
        {
            busy.Member.Intake.OnRead(JobIn(stream: 1, batch), "job");
            Work(group, busy);
            idle.Read(isLive: true);
        }

        // The job comes when the newcomer has taken all partitions and the owner has not heard that yet.
        group.NowMs += 60_000;
        MemoryGroup.Host newcomer = group.Join();
        group.Settle(newcomer);
        JobFacts job = JobIn(stream: 2, batch: 0);
        idle.Member.Intake.OnRead(job, "job");
        newcomer.Member.Intake.OnRead(job, "job");
        OutgoingRecord? late = idle.Next();
        group.Settle(newcomer);
        Assert.NotNull(newcomer.Member.TryTake());
        idle.Store(late);

        // Streams are read in any order, so the owner may hear itself before it hears the newcomer.
        idle.Member.OnMessage(new GroupMessage(new StreamKey(1, 0), 1000, new string('a', 32), late!.Parts[0], 100), isLive: true);
        Assert.Null(idle.Member.TryTake());
    }

    [Fact]
    public void A_member_that_wakes_runs_no_job_before_it_has_read_the_others()
    {
        MemoryGroup group = new(retainBytes: 4_000_000);
        MemoryGroup.Host sleeper = group.Join();
        group.Settle(sleeper);
        MemoryGroup.Host other = group.Join();
        JobFacts job = JobIn(stream: 1, batch: 0);
        other.Member.Intake.OnRead(job, "job");
        int done = 0;
        for (; group.NowMs < 30_000; group.NowMs += 500)
        {
            done += Work(group, other);
        }

        sleeper.Member.Intake.OnRead(job, "job");
        OutgoingRecord claim = sleeper.Next()!;
        sleeper.Store(claim);
        sleeper.Member.OnMessage(new GroupMessage(new StreamKey(1, 0), 1000, new string('a', 32), claim.Parts[0], 100), isLive: true);

        Assert.Null(sleeper.Member.TryTake());
        Assert.Equal((1, 0), (done, Work(group, sleeper)));
    }

    [Fact]
    public void A_running_job_keeps_its_key_although_retention_deletes_it_and_a_newcomer_takes_its_partition()
    {
        MemoryGroup group = new(retainBytes: 4_000_000) { AllowsGaps = true };
        byte partition = (byte)Partitions.In(Partitions.AssignedTo(own: 2, [1])).First();
        JobFacts first = JobIn(stream: 1, batch: 0) with { Key = 7, Partition = partition };
        JobFacts second = JobIn(stream: 1, batch: 1) with { Key = 7, Partition = partition };
        MemoryGroup.Host busy = group.Join();
        busy.Member.Intake.OnRead(first, "job");
        group.Settle(busy);
        JobDelivery running = busy.Member.TryTake()!;

        MemoryGroup.Host newcomer = group.Join();
        Assert.True(newcomer.Member.Intake.OnDeleted(first.Id.Range(endsBatch: true)));
        newcomer.Member.Intake.OnRead(second, "job");
        group.Settle(busy, newcomer);
        Assert.Null(newcomer.Member.TryTake());

        busy.Member.Dispatcher.Fail(running, "It failed.", delayMs: 3_600_000);
        group.Settle(busy, newcomer);
        Assert.Equal(1, Work(group, newcomer));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void R12_a_deleted_job_that_another_member_runs_is_a_gap_only_if_it_fails_there(bool fails)
    {
        MemoryGroup group = new(retainBytes: 4_000_000);
        JobFacts job = JobIn(stream: 1, batch: 0);
        MemoryGroup.Host busy = group.Join();
        busy.Member.Intake.OnRead(job, "job");
        group.Settle(busy);
        JobDelivery running = busy.Member.TryTake()!;
        MemoryGroup.Host newcomer = group.Join();
        newcomer.Member.Intake.OnDeleted(job.Id.Range(endsBatch: true));
        Assert.Null(newcomer.Member.Intake.Gap);

        if (fails)
        {
            busy.Member.Dispatcher.Fail(running, "It failed.", delayMs: 3_600_000);
        }
        else
        {
            busy.Member.Dispatcher.Ack(running);
        }

        group.Settle(busy, newcomer);
        Assert.Equal(fails, newcomer.Member.Intake.Gap is not null);
    }

    [Fact]
    public void A_failed_job_that_retention_has_deleted_no_longer_holds_up_its_key()
    {
        MemoryGroup group = new(retainBytes: 4_000_000) { AllowsGaps = true };
        MemoryGroup.Host host = group.Join();
        JobFacts failed = JobIn(stream: 1, batch: 0) with { Key = 7 };
        host.Member.Intake.OnRead(failed, "job");
        host.Member.Intake.OnRead(JobIn(stream: 1, batch: 1) with { Key = 7 }, "job");
        group.Settle(host);
        host.Member.Dispatcher.Fail(host.Member.TryTake()!, "It failed.", delayMs: 3_600_000);
        group.Settle(host);

        group.NowMs += 10_000;
        Assert.Equal(0, Work(group, host));
        Assert.Equal(failed.Id, Assert.Single(host.Member.Intake.Wanted()).Id);
        host.Member.Intake.OnDeleted(failed.Id.Range(endsBatch: false));

        Assert.Equal(1, Work(group, host));
    }

    [Fact]
    public void The_job_of_a_member_that_has_left_is_taken_back_although_its_owner_is_dead()
    {
        MemoryGroup group = new(retainBytes: 4_000_000);
        MemoryGroup.Host owner = group.Join();
        owner.Member.Dispatcher.Demand = 0;
        MemoryGroup.Host leaver = group.Join();
        group.Settle(owner, leaver);
        MemoryGroup.Host last = group.Join();
        last.Member.Dispatcher.Demand = 0;
        group.Settle(owner, leaver, last);
        ulong owned = Partitions.AssignedTo(own: 1, [2, 3]);
        JobFacts job = JobIn(stream: 1, batch: 0) with { Partition = (byte)Partitions.In(owned).First() };
        Array.ForEach([owner, leaver, last], host => host.Member.Intake.OnRead(job, "job"));

        // The owner lends the job while the other member leaves, and then it crashes.
        group.NowMs += 100;
        leaver.Store(leaver.Member.End());
        owner.Store(owner.Next());
        last.Member.Dispatcher.Demand = 1;
        int done = 0;
        for (; group.NowMs < 15_000; group.NowMs += 500)
        {
            done += Work(group, last);
        }

        Assert.Equal(1, done);
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 10)]
    public void After_two_crashes_jobs_run_alone_unless_the_member_only_passes_them_on(bool isolatesSuspects, int running)
    {
        MemoryGroup group = new(retainBytes: 4_000_000) { IsolatesSuspects = isolatesSuspects };

        Assert.Equal([10, 10, running], [TakeAndCrash(), TakeAndCrash(), TakeAndCrash()]);

        int TakeAndCrash()
        {
            MemoryGroup.Host host = group.Join();
            for (int stream = 0; stream < 10; stream++)
            {
                host.Member.Intake.OnRead(JobIn(stream, batch: 0), "job");
            }

            int taken = 0;
            for (long end = group.NowMs + 30_000; group.NowMs < end; group.NowMs += 500)
            {
                group.Settle(host);
                while (host.Member.TryTake() is not null)
                {
                    taken++;
                }
            }

            return taken;
        }
    }

    private static JobFacts JobIn(int stream, ulong batch)
    {
        StreamKey key = new(Partitions.Mix((ulong)stream), (uint)(Partitions.Mix(~(ulong)stream) >> 32));
        return new JobFacts(new JobId(key, new Offset(batch, 0)), DueMs: 0, Key: 0, Bytes: 10, (byte)(key.Low % Partitions.Count), EndsBatch: true);
    }

    private static int Work(MemoryGroup group, MemoryGroup.Host host)
    {
        group.Settle(host);
        int done = 0;
        for (; host.Member.TryTake() is { } delivery; done++)
        {
            host.Member.Dispatcher.Ack(delivery);
        }

        group.Settle(host);
        return done;
    }
}
