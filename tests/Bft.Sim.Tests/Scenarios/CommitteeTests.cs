namespace Bft.Sim.Tests.Scenarios;

/// <summary>The rules that take a whole cluster. Each run must reach the rule, and the checkers judge the outcome.</summary>
public sealed class CommitteeTests
{
    private const string Forged = "certificate forged with retired keys (E8)";
    private const string SwitchedOff = "leaver switched off (E11)";

    [Fact]
    public void E6_the_open_batch_of_a_retired_stream_is_kept() => Passes("committee-forgotten-stream", 2, "open batch kept (E6)");

    [Fact]
    public void E6_a_lost_body_and_a_padded_inventory_stop_no_take_over() => Passes("committee-slow-member", 2, "slot reserved without a body (E6)");

    [Theory]
    [InlineData("committee-late-certificate")]
    [InlineData("committee-only-copy")]
    public void E8_a_batch_that_one_witness_stored_before_a_change_reaches_the_new_committee(string scenario) =>
        Passes(scenario, 2, "batch of a retired stream stored by the new committee");

    [Fact]
    public void E7_open_batches_are_certified_by_the_new_committee() => Passes("committee-replaced-twice", 1, "open batch acked in a new epoch (E7)");

    [Fact]
    public void E8_a_hidden_certificate_counts_two_changes_later() => Passes("committee-hidden-certificate", 2, "hidden certificate stored");

    [Fact]
    public void E9_clients_are_not_deceived_by_retired_keys() => Passes("committee-stolen-keys", 2, Forged);

    [Fact]
    public void E10_members_that_crash_during_the_take_over_hide_nothing_from_clients() => Passes("committee-crashes", 2, SwitchedOff);

    [Fact]
    public void E11_nothing_is_lost_when_all_leavers_are_switched_off() => Passes("committee-late-hand-over", 2, SwitchedOff);

    [Fact]
    public void E12_a_retired_key_silences_no_witness_that_has_a_new_one()
    {
        RunPlan plan = Sim.Scenarios.Find("committee-stolen-keys")!.Plan with { Joiners = 0, ReplacedPerChange = 0 };

        RunResult result = Run.Perform(new RunRequest(2, plan));

        Assert.Null(result.Violation);
        Assert.Contains(Forged, result.Probes.Keys);
    }

    [Theory]
    [InlineData("committee")]
    [InlineData("committee-storage")]
    [Trait("Category", "CI")]
    public void Seeds_with_changes_of_committee_pass(string profile)
    {
        for (ulong seed = 1; seed <= TestRun.Size(8UL, 600UL); seed++)
        {
            Violation? violation = Run.Perform(new RunRequest(seed, Sim.Profiles.Draw(profile, seed))).Violation;
            Assert.True(violation is null, $"seed {seed}: {violation}");
        }
    }

    [Theory]
    [InlineData(472)] // One frame filled a share of acks, and made some of their streams known.
    [InlineData(4544)] // Retention kept a damaged record for a newcomer, which could then not skip the slot.
    [InlineData(5521)] // A faulty member showed the operators a quorum of approvals that it hid from the members.
    [InlineData(8053)] // Retention deleted certificates that no other witness had yet.
    [InlineData(17937)] // A receiver counted only the bodies of the batches that it held back.
    [InlineData(18077)] // A publisher with a short timeout left each incarnation before a quorum had room for it.
    [Trait("Category", "CI")]
    public void A_seed_that_once_exposed_a_defect_passes(ulong seed) =>
        Assert.Null(Run.Perform(new RunRequest(seed, Sim.Profiles.Draw("committee", seed))).Violation);

    [Fact]
    public void Each_committee_of_the_profile_has_f_Byzantine_members()
    {
        for (ulong seed = 1; seed <= 200; seed++)
        {
            CommitteeSchedule schedule = new SimulatedCluster(new Simulation(new Choices(seed)), Sim.Profiles.Draw("committee", seed)).Schedule;

            Assert.True(schedule.Committees.Count > 1);
            Assert.All(schedule.Committees, members => Assert.Equal(members.FaultyMax, members.CountOf(schedule.Byzantine)));
        }
    }

    private static void Passes(string scenario, ulong seed, string probe)
    {
        RunResult result = Run.Perform(Sim.Scenarios.Find(scenario)!.RequestOf(seed));

        Assert.Null(result.Violation);
        Assert.Contains(probe, result.Probes.Keys);
    }
}
