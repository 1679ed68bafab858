namespace Bft.Sim.Tests.Scenarios;

public sealed class DirectoryTests
{
    [Fact]
    [Trait("Category", "Long")]
    public void D6_X2_seeds_pass_in_which_admins_remove_clients_and_purge_topics()
    {
        HashSet<string> reached = [];
        for (ulong seed = 1; seed <= TestRun.Size(20UL, 600UL); seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(Sim.Profiles.Directory, seed)));
            Assert.True(result.Violation is null, $"seed {seed}: {result.Violation}");
            reached.UnionWith(result.Probes.Keys);
        }

        Assert.All(ProbeNames.OfDirectory, probe => Assert.Contains(probe, reached));
    }

    [Fact]
    public void The_swarm_draws_the_directory_purges_and_releases()
    {
        RunPlan[] plans = [.. Enumerable.Range(1, 1000).Select(seed => Sim.Profiles.Draw("swarm", (ulong)seed))];

        Assert.InRange(plans.Count(plan => plan.AdminCommands > 0), 250, 350);
        Assert.InRange(plans.Count(plan => plan.HasPurges), 100, 250);
        Assert.InRange(plans.Count(plan => plan.Replicas > 0), 80, 170);
        Assert.Contains(plans, plan => plan.HasPurges && plan.Replicas > 0);
        Assert.Contains(plans, plan => plan.AdminCommands > 0 && plan.Changes > 0);
    }
}
