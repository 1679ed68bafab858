using Bft.Sim.Groups;

namespace Bft.Sim.Tests;

public sealed class GroupTests
{
    [Fact]
    public void Every_promise_of_a_group_holds()
    {
        (bool hasTrouble, bool hasLostProgress, bool hasOutlivedRetention) = (false, false, false);
        for (int seed = 1; seed <= TestRun.Size(200, 20_000); seed++)
        {
            GroupRun run = new GroupRun((ulong)seed).Run();
            Assert.True(run.Checkers.Violation is null, $"Seed {seed}: {run.Checkers.Violation}");
            hasTrouble |= run is { Crashes: > 0, Checkers: { Repeats: > 0, DeadLetters: > 0 } };
            hasLostProgress |= run.Checkers.LostProgress > 0;
            hasOutlivedRetention |= run.Checkers is { RetentionFits: true, IsConnected: true } && run.Records.Streams.Exists(stream => stream.Floor > 0);
        }

        Assert.Equal((true, true, true), (hasTrouble, hasLostProgress, hasOutlivedRetention));
    }

    [Theory]
    [InlineData(1010)]
    [InlineData(2168)]
    [InlineData(1316873)]
    [InlineData(3694180)]
    [InlineData(19263975)]
    [InlineData(24052106)]
    [InlineData(25656576)]
    [InlineData(28493037)]
    [InlineData(28493865)]
    [InlineData(29293911)]
    [InlineData(29643095)]
    [InlineData(31004330)]
    [InlineData(31009451)]
    [InlineData(32000095)]
    public void Seeds_that_exposed_a_defect_pass(ulong seed) => Assert.Null(new GroupRun(seed).Run().Checkers.Violation);

    [Theory]
    [InlineData(50, 3)]
    [InlineData(100, 30)]
    [InlineData(1000, 300)]
    public void A_job_costs_the_same_in_a_group_of_any_size(ulong seed, int members)
    {
        GroupRun run = new GroupRun(seed).Run();

        Assert.Null(run.Checkers.Violation);
        Assert.Equal((members, 10L * members), (run.Checkers.Processes.Count, run.Checkers.Deliveries));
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
