namespace Bft.Sim.Tests;

/// <summary>Checks sim/take-over.pml and sim/restore.pml with Spin.</summary>
[Trait("Category", "Long")]
public sealed class TakeOverModelTests
{
    private const string Model = "take-over.pml";
    private const string SevenToFour = "-DOLD=127 -DNEW=15 -DFAULTY=65";
    private const string FourToSeven = "-DOLD=15 -DNEW=127 -DFAULTY=65";
    private const string FiveToFourWithThreeNew = "-DOLD=31 -DNEW=240 -DFAULTY=129";

    [ProgramTheory("spin", "cc")]
    [InlineData("FORK")]
    [InlineData("PURGE")]
    [InlineData("REMOVAL")]
    [InlineData("CRASH")]
    [InlineData("THEFT")]
    public async Task E6_the_guarantees_hold_in_every_state(string scene)
    {
        foreach (string change in (string[])[SevenToFour, FourToSeven, FiveToFourWithThreeNew])
        {
            string report = await Spin.CheckAsync(Model, $"{change} -DSCENE={scene}");

            Assert.True(report.Contains("errors: 0", StringComparison.Ordinal), $"{change}\n{report}");
            Assert.DoesNotMatch("not completed|too small|out of memory", report);
        }
    }

    [ProgramTheory("spin", "cc")]
    [InlineData("E5_ACKS_AFTER_CLOSING", "FORK", FiveToFourWithThreeNew)]
    [InlineData("E6_ACKS_EARLY", "FORK", FiveToFourWithThreeNew)]
    [InlineData("E6_ONE_INVENTORY_LESS", "FORK", FourToSeven)]
    [InlineData("E6_QUORUM_OF_NEW_SIZE", "FORK", SevenToFour)]
    [InlineData("E6_ONE_PEER_LESS", "FORK", FourToSeven)]
    [InlineData("E7_IGNORES_KEPT", "FORK", SevenToFour)]
    [InlineData("E7_IGNORES_DIRECTORY", "REMOVAL", SevenToFour)]
    [InlineData("E7_ACKS_NOTHING_AGAIN", "CRASH", FourToSeven)]
    [InlineData("E8_BELIEVES_ALL", "THEFT", SevenToFour)]
    [InlineData("E8_BELIEVES_NONE", "CRASH", SevenToFour)]
    [InlineData("E13_IGNORED", "REMOVAL", FourToSeven)]
    [InlineData("E13_IGNORED", "PURGE", FiveToFourWithThreeNew)]
    [InlineData("D6_ONE_MEMBER_LESS", "REMOVAL", SevenToFour)]
    [InlineData("X2_ACKS_AGAIN", "PURGE", SevenToFour)]
    public async Task E6_each_weakened_rule_has_a_counter_example(string rule, string scene, string change) =>
        Assert.Contains(
            "assertion violated", await Spin.CheckAsync(Model, $"{change} -DSCENE={scene} -DWEAK={rule}"), StringComparison.Ordinal);

    [ProgramTheory("spin", "cc")]
    [InlineData("-DCORRECT=3 -DFAULTY=1", "errors: 0")]
    [InlineData("-DCORRECT=5 -DFAULTY=2", "errors: 0")]
    [InlineData("-DCORRECT=3 -DFAULTY=1 -DWEAK=B2_STREAMS_GO_ON", "assertion violated")]
    [InlineData("-DCORRECT=3 -DFAULTY=1 -DWEAK=B4_READS_A_QUORUM", "assertion violated")]
    [InlineData("-DCORRECT=3 -DFAULTY=1 -DWEAK=B4_NEEDS_TWO_COPIES", "assertion violated")]
    public async Task B2_B4_a_restore_keeps_its_guarantees_unless_a_rule_is_weakened(string definitions, string verdict)
    {
        string report = await Spin.CheckAsync("restore.pml", definitions);

        Assert.Contains(verdict, report, StringComparison.Ordinal);
        Assert.DoesNotMatch("too small|out of memory", report);
    }
}
