using Bft.Sim.Groups;

namespace Bft.Sim.Tests;

public sealed class GroupTests
{
    [Fact]
    public void Every_promise_of_a_group_holds()
    {
        (bool hasTrouble, bool hasLostProgress, bool hasOutlivedRetention) = (false, false, false);
        for (int seed = 1; seed <= TestRun.Size(200, 10_000); seed++)
        {
            GroupRun run = new GroupRun((ulong)seed).Run();
            Assert.True(run.Checkers.Violation is null, $"Seed {seed}: {run.Checkers.Violation}");
            hasTrouble |= run is { Crashes: > 0, Checkers: { Repeats: > 0, DeadLetters: > 0 } };
            hasLostProgress |= run.Checkers.LostProgress > 0;
            hasOutlivedRetention |= run.Checkers is { RetentionFits: true, IsConnected: true } && run.Records.Streams.Exists(stream => stream.Floor > 0);
        }

        Assert.Equal((true, true, true), (hasTrouble, hasLostProgress, hasOutlivedRetention));
    }

    [Fact]
    public void A_member_without_partitions_reads_on_to_its_own_jobs() =>
        Assert.Null(new GroupRun(12426).Run().Checkers.Violation);

    [Fact]
    public void A_job_that_was_lent_to_a_member_as_it_left_counts_no_delivery() =>
        Assert.Null(new GroupRun(306644635).Run().Checkers.Violation);

    [Fact]
    public void Progress_counts_after_a_lost_reset_of_a_topic_without_jobs() =>
        Assert.Null(new GroupRun(21210989).Run().Checkers.Violation);

    [Fact]
    public void A_group_falls_silent_after_a_deleted_job_was_due() =>
        Assert.Null(new GroupRun(200700781).Run().Checkers.Violation);

    [Fact]
    public void A_member_whose_last_record_was_deleted_is_dropped_when_its_journal_passes_on() =>
        Assert.Null(new GroupRun(846712481).Run().Checkers.Violation);

    [Fact]
    public void Retention_may_delete_a_record_that_a_crashed_member_never_finished() =>
        Assert.Null(new GroupRun(173401661).Run().Checkers.Violation);

    [Fact]
    public void A_member_that_takes_its_partitions_again_after_a_snapshot_causes_no_further_one() =>
        Assert.Null(new GroupRun(322120394).Run().Checkers.Violation);

    [Fact]
    public void A_running_job_that_retention_has_deleted_holds_back_no_job_without_a_key() =>
        Assert.Null(new GroupRun(142317437).Run().Checkers.Violation);

    [Fact]
    public void U2_a_malformed_part_after_a_snapshot_does_not_look_like_lost_progress() =>
        Assert.Null(new GroupRun(1821).Run().Checkers.Violation);

    [Fact]
    public void A_seed_gives_the_same_run_every_time()
    {
        (GroupRun first, GroupRun second) = (new GroupRun(7).Run(), new GroupRun(7).Run());

        Assert.Equal((first.NowMs, first.Crashes, first.Checkers.Deliveries), (second.NowMs, second.Crashes, second.Checkers.Deliveries));
    }

    [Theory]
    [InlineData("AcksFailedJobs", "validity")]
    [InlineData("IgnoresKeys", "order")]
    [InlineData("HidesRepeats", "no-duplication")]
    public void The_checkers_notice_a_mistake(string mistake, string checker) => Assert.Equal(
        checker,
        Enumerable.Range(1, 50).Select(seed => new GroupRun((ulong)seed, Enum.Parse<HostMistake>(mistake)).Run().Checkers.Violation?.Checker).FirstOrDefault(name => name is not null));
}
