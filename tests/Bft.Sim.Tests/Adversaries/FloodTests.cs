namespace Bft.Sim.Tests.Adversaries;

/// <summary>A check of a share proves nothing unless some flood reaches the limit.</summary>
public sealed class FloodTests
{
    private const ulong SeedsMax = 100;

    [Fact]
    [Trait("Category", "Long")]
    public void C3_floods_reach_every_limit_and_each_sender_keeps_its_share()
    {
        RunPlan plan = new()
        {
            Byzantine = [AdversaryKind.Mutator],
            Receivers = 2,
            Broadcasts = 8,
            ChaosMilliseconds = 3_000,
            HasSmallLimits = true,
            FloodPpm = 400_000,
            MixturePpm = 400_000,
            QuietMilliseconds = 1_000,
        };
        HashSet<string> unreached = [.. ProbeNames.OfShares];

        for (ulong seed = 1; seed <= SeedsMax && unreached.Count > 0; seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, plan));

            Assert.Null(result.Violation);
            unreached.ExceptWith(result.Probes.Keys);
        }

        Assert.Empty(unreached);
    }
}
