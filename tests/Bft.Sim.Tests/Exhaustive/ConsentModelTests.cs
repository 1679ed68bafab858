namespace Bft.Sim.Tests;

/// <summary>Checks sim/consent.pml with Spin.</summary>
[Trait("Category", "Long")]
public sealed class ConsentModelTests
{
    private const string Model = "consent.pml";
    private const string OneReplaced = "-DOLD=15 -DNEW=30 -DFAULTY=2";

    [ProgramTheory("spin", "cc")]
    [InlineData(OneReplaced)]
    [InlineData("-DOLD=15 -DNEW=60 -DFAULTY=4")]
    [InlineData("-DOLD=31 -DNEW=60 -DFAULTY=4")]
    public async Task A2_no_stream_gets_consent_both_to_its_purge_and_to_its_promise(string change)
    {
        string report = await Spin.CheckAsync(Model, change);

        Assert.True(report.Contains("errors: 0", StringComparison.Ordinal), report);
        Assert.DoesNotMatch("not completed|too small|out of memory", report);
    }

    [ProgramTheory("spin", "cc")]
    [InlineData("X1_NEEDS_NO_CLOSING")]
    [InlineData("X1_ONE_SIGNATURE_LESS")]
    [InlineData("X1_SIGNS_IN_OLD_EPOCH")]
    [InlineData("X1_SIGNS_BEFORE_TAKEOVER")]
    [InlineData("X1_CLOSING_ENDS")]
    [InlineData("A1_PURGES_AFTER_PROMISE")]
    [InlineData("A2_NEEDS_NO_PROMISE")]
    [InlineData("A2_IGNORES_CLOSING")]
    [InlineData("E13_OMITS_CLOSING")]
    [InlineData("E13_OMITS_PROMISE")]
    public async Task A2_each_weakened_rule_has_a_counter_example(string rule) =>
        Assert.Contains("assertion violated", await Spin.CheckAsync(Model, $"{OneReplaced} -DWEAK={rule}"), StringComparison.Ordinal);

    [ProgramTheory("spin", "cc")]
    [InlineData(OneReplaced)]
    [InlineData("-DOLD=15 -DNEW=60 -DFAULTY=4")]
    public async Task O12_quorums_of_heads_never_state_two_orders_or_hide_a_complete_one(string change)
    {
        string report = await Spin.CheckAsync(Model, $"{change} -DORDERS");

        Assert.True(report.Contains("errors: 0", StringComparison.Ordinal), report);
        Assert.DoesNotMatch("not completed|too small|out of memory", report);
    }

    [ProgramTheory("spin", "cc")]
    [InlineData("O12_ONE_HEAD_LESS")]
    [InlineData("O12_STATES_LATEST_ORDER")]
    [InlineData("O12_FORGETS_VOID_ORDER")]
    [InlineData("O12_SIGNS_BEFORE_TAKEOVER")]
    [InlineData("E13_OMITS_ORDER")]
    public async Task O12_each_weakened_rule_has_a_counter_example(string rule) => Assert.Contains(
        "assertion violated", await Spin.CheckAsync(Model, $"{OneReplaced} -DORDERS -DWEAK={rule}"), StringComparison.Ordinal);
}
