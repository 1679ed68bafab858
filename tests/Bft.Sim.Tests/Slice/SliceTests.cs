using System.Globalization;
using Bft.Style.Tests;

namespace Bft.Sim.Tests.Slice;

/// <summary>The simulator's campaigns: many seeds, all scenarios, and the search for the planted bugs.</summary>
public sealed class SliceTests(ITestOutputHelper output)
{
    private const ulong FirstSeed = 1;
    private static readonly ulong LastSeed = TestRun.Size(40UL, 2_000UL);
    private static readonly TimeSpan GateLimit = TimeSpan.FromHours(1);

    /// <summary>The profiles groups, gateways, orders and exhaustive have tests of their own.</summary>
    [Theory]
    [MemberData(nameof(Profiles.ProfileTests.Names), MemberType = typeof(Profiles.ProfileTests))]
    public void The_first_seeds_of_each_profile_hold(string profile)
    {
        for (ulong seed = FirstSeed; seed <= TestRun.Size(4UL, 50UL); seed++)
        {
            Violation? violation = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(profile, seed))).Violation;
            Assert.True(violation is null, $"seed {seed}: {violation}");
        }
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Swarm_seeds_hold()
    {
        Campaign campaign = new((request, withTrace) => Run.Perform(request, withTrace), seed => new RunRequest(seed, Sim.Profiles.Draw("swarm", seed)) { Profile = "swarm" });

        await campaign.RunAsync(FirstSeed, LastSeed, CancellationToken.None);

        output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{campaign.Tally.Runs} runs, {campaign.Tally.Deliveries} deliveries, {campaign.Clock.Elapsed.TotalSeconds:0.0} s"));
        Assert.True(campaign.Tally.FailureCount == 0, string.Join('\n', campaign.Tally.Failures.Select(SummaryText.OfFinding)));
        Assert.Equal((long)(LastSeed - FirstSeed + 1), (long)campaign.Tally.Runs);
    }

    /// <summary>Each was a defect once: of a publisher that took what was covered for what comes again, of a receiver that stuck to a liar, told a skip too early, …; or of a checker.</summary>
    [Theory]
    [InlineData(1035523)]
    [InlineData(1051156)]
    [InlineData(1058379)]
    [InlineData(1073311)]
    [InlineData(1084037)]
    [InlineData(1094833)]
    [InlineData(1102098)]
    [InlineData(1106060)]
    [InlineData(1046)]
    public async Task Seeds_that_failed_once_hold(ulong seed)
    {
        Campaign campaign = new((request, withTrace) => Run.Perform(request, withTrace), drawn => new RunRequest(drawn, Sim.Profiles.DrawBasic("swarm", drawn)) { Profile = "swarm" });

        await campaign.RunAsync(seed, seed, CancellationToken.None);

        Assert.True(campaign.Tally.FailureCount == 0, string.Join('\n', campaign.Tally.Failures.Select(SummaryText.OfFinding)));
    }

    [Fact]
    public async Task Every_scenario_holds_and_the_positive_control_is_seen()
    {
        foreach (Scenario scenario in Sim.Scenarios.All)
        {
            Campaign campaign = new((request, withTrace) => Run.Perform(request, withTrace), RunSource.Of(scenario).Request);

            await campaign.RunAsync(1, TestRun.Size(1UL, 2UL), CancellationToken.None);

            Assert.True(campaign.Tally.FailureCount == 0, string.Join('\n', campaign.Tally.Failures.Select(SummaryText.OfFinding)));
            Assert.Equal(scenario.MustBeSeen || scenario.Forks, campaign.Tally.Findings.Count > 0);
        }
    }

    [Fact]
    public void A_fork_beyond_f_is_expected_and_no_failure()
    {
        RunResult result = Run.Perform(new RunRequest(1, Sim.Profiles.Draw(Sim.Profiles.BeyondF, 1)));

        Assert.Null(result.Violation);
        Assert.NotNull(result.Expected);
    }

    [Fact]
    public void R5_a_forged_certificate_is_not_returned_to_a_key_that_may_not_read() =>
        Assert.Null(Run.Perform(new RunRequest(9995, Sim.Profiles.Draw("swarm", 9995))).Violation);

    [Fact]
    public void R5_a_receiver_that_is_shown_a_tip_of_a_forbidden_topic_gets_its_own_certificate_back() =>
        Assert.Null(Run.Perform(new RunRequest(448, Sim.Profiles.Draw("swarm", 448))).Violation);

    [Theory]
    [InlineData(3099)]
    [InlineData(3618)]
    public void R9_clock_jumps_before_a_reboot_make_no_reader_skip_a_batch(ulong seed) =>
        Assert.Null(Run.Perform(new RunRequest(seed, Sim.Profiles.Draw("swarm", seed))).Violation);

    [Fact]
    public void One_changed_bit_of_a_plan_changes_the_run()
    {
        RunRequest request = new(11, Sim.Profiles.Draw("quick", 11));

        string hash = Run.Perform(request).Hash;

        Assert.Equal(hash, Run.Perform(request).Hash);
        Assert.NotEqual(hash, Run.Perform(request with { Plan = request.Plan with { PayloadBytes = request.Plan.PayloadBytes ^ 1 } }).Hash);
    }

    [Fact]
    public void X5_a_run_claims_no_purged_stream() =>
        Assert.Null(Run.Perform(new RunRequest(1045, Sim.Profiles.Draw(Sim.Profiles.Directory, 1045))).Violation);

    [Fact]
    public void W11_an_incarnation_may_rejoin_with_a_batch_that_is_stored_without_an_ack() =>
        Assert.Null(Run.Perform(new RunRequest(356336730, Sim.Profiles.Draw("swarm", 356336730))).Violation);

    [Fact]
    public void W9_a_batch_is_repaired_from_peers_that_have_no_certificate_of_it() =>
        Assert.Null(Run.Perform(new RunRequest(844059922, Sim.Profiles.Draw("swarm", 844059922))).Violation);

    [Fact]
    public void P9_a_run_links_to_its_own_stream_until_it_hears_of_the_purge() =>
        Assert.Null(Run.Perform(new RunRequest(296251647, Sim.Profiles.Draw(Sim.Profiles.Directory, 296251647))).Violation);

    [Fact]
    public void W1_a_link_may_lead_to_a_tip_whose_commit_has_outlasted_a_power_cut() =>
        Assert.Null(Run.Perform(new RunRequest(20052566, Sim.Profiles.Draw("swarm", 20052566))).Violation);

    [Fact]
    [Trait("Category", "Long")]
    public Task Every_planted_bug_is_found() => ProveAsync();

    [Theory]
    [InlineData("quorum-2f")]
    [InlineData("ack-before-flush")]
    [InlineData("last-ack-wins")]
    [Trait("Category", "Long")]
    public Task A_planted_bug_is_found(string bug) => ProveAsync("--plant", bug);

    private async Task ProveAsync(params string[] options)
    {
        // The launcher builds the simulator with the planted bugs.
        (int code, string text, string error) = await SimProcess.RunAsync(
            Path.Combine(Repository.Root, "bft"), Repository.Root, GateLimit, ["sim", "--prove", "--no-shrink", .. options]);

        output.WriteLine(text);
        Assert.True(code == 0, text + error);
    }
}
