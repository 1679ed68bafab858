namespace Bft.Sim;

/// <summary>Settings that ordinary runs leave alone, and faults that go on after the core has healed.</summary>
internal static class Endurance
{
    private static readonly RunPlan Small = new() { Receivers = 2, Broadcasts = 12, BroadcastEveryMicroseconds = 300_000 };

    public static IReadOnlyList<Scenario> All { get; } =
    [
        new("compressed-messages", "batches with subjects, keys and headers are compressed, delivered and decoded",
            Small with
            {
                IsCompressed = true,
                HasRichMessages = true,
                MessagesPerBatch = 12,
                PayloadBytes = 2_000,
                Broadcasts = 4,
            },
            "compressed batch delivered"),
        new("refused-by-policy", "clients publish and read where the policy excludes them",
            Small with { TrespassPpm = 300_000 }, "refused by policy"),
        new("stalled-fetches", "a witness keeps fetches alive without progress, under the real timeouts",
            Small with
            {
                Byzantine = [AdversaryKind.Mutator], StallPpm = 1_000_000, HasRealTimeouts = true, TickMilliseconds = 20,
                RetiredTicks = 1_500, Witnesses = 7, Broadcasts = 40, ChaosMilliseconds = 9_000,
            },
            "stalled fetch abandoned (W8)")
        { Direct = AwayInTurn },
        new("history-expires", "statements and certificates are deleted while a witness is away",
            Small with
            {
                RetainMilliseconds = 1_000,
                RetainHistoryMilliseconds = 1_000,
                Broadcasts = 40,
                ChaosMilliseconds = 12_000,
            },
            "history given up by a laggard (S3)")
        { Direct = stage => stage.At(1_000, () => stage.Cluster.Faults.Crash(stage.Correct[0], isPowerCut: false, 7_000)) },
        new("misplaced-commit", "a whole commit stands in the wrong place of a journal",
            Small with { CrashPpm = 10_000, MisplacedCommitPpm = 1_000_000, SegmentBytes = 16_384 }, "misplaced commit")
        { Direct = stage => Disks.Excused(stage, "misplaced commit") },
        new("endless-flood-and-loss", "a flood and the loss of messages never end, and publishing goes on beside them",
            Small with
            {
                FloodPpm = 500_000,
                LastingLossPpm = 30_000,
                IsOrdered = false,
                HasSmallLimits = true,
                ChaosMilliseconds = 1_000,
            },
            "certified after healing")
        { Direct = CertifiedAfterHealing },
    ];

    /// <summary>Each witness misses some batches, and one of them asks the Byzantine witness first.</summary>
    private static void AwayInTurn(Stage stage)
    {
        foreach ((int turn, WitnessParty witness) in stage.Correct.Index())
        {
            stage.At(500 + (turn * 1_200), () => stage.Cluster.Faults.Crash(witness, isPowerCut: false, 700));
        }
    }

    private static void CertifiedAfterHealing(Stage stage) => stage.When(
        () => stage.Cluster.IsHealed,
        () => stage.WhenCovered(stage.Cluster.Publishers.First(), () => stage.Reached("certified after healing")));
}
