using Bft.Sim.Groups;

namespace Bft.Sim.Tests;

public sealed class GroupTests
{
    [Fact]
    public void No_job_is_lost_and_the_jobs_of_a_key_run_in_order()
    {
        GroupRun[] runs = [.. Enumerable.Range(1, TestRun.Size(100, 5000)).Select(seed => new GroupRun((ulong)seed).Run())];

        Assert.All(runs, run => Assert.Null(run.Checkers.Violation));
        Assert.Contains(runs, run => run is { Crashes: > 0, Checkers: { Repeats: > 0, DeadLetters: > 0 } });
    }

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
