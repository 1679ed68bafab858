namespace Bft.Sim.Tests;

/// <summary>Checks sim/order.pml with Spin.</summary>
[Trait("Category", "Long")]
public sealed class OrderModelTests
{
    private const string Model = "order.pml";
    private const string Leaders = "-DTERMS=3 -DHEIGHTS=2";
    private const string Overlapping = "-DTERMS=1 -DHEIGHTS=2 -DNEW=OVERLAPPING -DNEW_TERMS=1";
    private const string Disjoint = "-DTERMS=1 -DHEIGHTS=2 -DNEW=DISJOINT -DNEW_TERMS=1";

    [ProgramTheory("spin", "cc")]
    [InlineData("-DTERMS=3 -DHEIGHTS=3")]
    [InlineData("-DTERMS=3 -DHEIGHTS=2 -DNEW=OVERLAPPING -DNEW_TERMS=1")]
    [InlineData("-DTERMS=3 -DHEIGHTS=2 -DNEW=DISJOINT -DNEW_TERMS=1")]
    [InlineData("-DTERMS=2 -DHEIGHTS=2 -DNEW=OVERLAPPING -DNEW_TERMS=2")]
    [InlineData("-DTERMS=2 -DHEIGHTS=2 -DNEW=DISJOINT -DNEW_TERMS=2")]
    [InlineData("-DTERMS=1 -DHEIGHTS=3 -DNEW=OVERLAPPING -DNEW_TERMS=2")]
    public async Task O5_O9_the_guarantees_hold_in_every_state(string scene) => AssertHolds(await Spin.CheckAsync(Model, scene));

    [ProgramTheory("spin", "cc")]
    [InlineData("O2_SKIPS_A_HEIGHT", Leaders, "NO_HOLE")]
    [InlineData("O3_ANY_STREAM", Leaders, "PROGRESS")]
    [InlineData("O4_ACCEPTS_TWICE", Leaders, "PROGRESS")]
    [InlineData("O4_ONE_ACCEPT_LESS", Leaders, "AGREEMENT")]
    [InlineData("O4_IGNORES_LOCK", Leaders, "AGREEMENT")]
    [InlineData("O4_FREED_BY_ANY_LATER", Leaders, "AGREEMENT")]
    [InlineData("O4_FREED_BY_SAME_TERM", Leaders, "AGREEMENT")]
    [InlineData("O4_NEVER_FREED", Leaders, "PROGRESS")]
    [InlineData("O4_KEPT_AT_LOWER_HEIGHT", Leaders, "PROGRESS")]
    [InlineData("O4_KEPT_AT_SAME_HEIGHT", Leaders, "PROGRESS")]
    [InlineData("O5_NEEDS_NO_OPENING", Leaders, "AGREEMENT")]
    [InlineData("O5_ONE_COMMIT_LESS", Leaders, "AGREEMENT")]
    [InlineData("O6_COMMITS_IN_OLD_TERM", Leaders, "AGREEMENT")]
    [InlineData("O9_OLD_GOES_ON", Overlapping, "AGREEMENT")]
    [InlineData("O9_OLD_GOES_ON", Disjoint, "AGREEMENT")]
    [InlineData("O9_NEW_BEGINS_EARLY", Overlapping, "AGREEMENT")]
    [InlineData("O9_NEW_BEGINS_EARLY", Disjoint, "AGREEMENT")]
    [InlineData("O9_NEEDS_NO_APPROVAL", Disjoint, "APPROVAL")]
    [InlineData("O9_ONE_APPROVAL_LESS", Disjoint, "APPROVAL")]
    public async Task O5_O9_each_weakened_rule_has_a_counter_example(string rule, string scene, string guarantee) => Assert.Contains(
        "assertion violated", await Spin.CheckAsync(Model, $"{scene} -DWEAK={rule} -DCHECKED={guarantee}"), StringComparison.Ordinal);

    /// <summary>The quorum of such an opening knows the lock's height to be final, so no later term can open there.</summary>
    [ProgramFact("spin", "cc")]
    public async Task O4_an_opening_at_a_greater_height_could_free_a_lock_without_harm() =>
        AssertHolds(await Spin.CheckAsync(Model, "-DTERMS=3 -DHEIGHTS=3 -DWEAK=O4_FREED_BY_GREATER_HEIGHT"));

    private static void AssertHolds(string report)
    {
        Assert.True(report.Contains("errors: 0", StringComparison.Ordinal), report);
        Assert.DoesNotMatch("not completed|too small|out of memory", report);
    }
}
