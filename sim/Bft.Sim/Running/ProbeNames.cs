using Bft.Client;

namespace Bft.Sim;

/// <summary>The points that some runs must reach, or the simulator does not test what it claims to.</summary>
internal static class ProbeNames
{
    public const string RestoreConfirmed = "directory confirmed after a restore (B8)";
    public const string OrderersReplaced = "orderers replaced (O9)";
    public const string JunkOrdered = "junk in an append-only order (A4)";
    public const string WholeInOrder = "ordered export is whole (O10)";
    public const string PositionsLost = "stored batches have lost their positions (O7)";
    public const string HiddenCertificate = "certificate completed in private (H2)";

    /// <summary>The limits that floods must reach.</summary>
    public static IReadOnlyList<string> OfShares { get; } =
    [
        "acks of unknown streams overflow (C3)",
        "held batch displaced (W4)",
        "publisher's uncertified acks at their limit (C3)",
        "publisher's streams at their limit (C3)",
        "all streams at their limit (C3)",
        "fetches from one peer at their limit (W8)",
        "all fetches in use (W8)",
        "client's hand-overs at their limit (R5)",
        "witness's waiting tips at their limit (R4)",
    ];

    public static IReadOnlyList<string> OfDirectory { get; } =
    [
        "command succeeds (D10)",
        "failed command's change sent again (D1)",
        "admin key removed (D2)",
        "stranger's change stored (D2)",
        "removed client publishes (D6)",
        "topic purged (X2)",
        "receiver forgets a purged stream (X6)",
    ];

    public static IReadOnlyList<string> OfProofs { get; } =
    [
        "export proven complete (H2)",
        "shortened export rejected (H2)",
        "export states a promise (A2)",
        "purge published after a promise (A2)",
    ];

    public static IReadOnlyList<string> OfCombined { get; } =
    [
        RestoreConfirmed,
        OrderersReplaced,
        JunkOrdered,
        WholeInOrder,
        HiddenCertificate,
        .. Enum.GetValues<VerdictKind>().Select(ForgedFileIs),
    ];

    public static IReadOnlyList<string> All { get; } =
    [
        "certified under partition",
        "certificate adopted over an own ack (W5)",
        "a dead publisher's batch finished (W6)",
        "receiver hands a certificate over (R5)",
        "torn tail cut",
        "lost memory noticed (W9)",
        "evidence exchanged (W10)",
        "floor adopted by a laggard (S3)",
        "retention cut",
        "index read from pages (S2)",
        "incarnation retired (W11)",
        "incarnation linked",
        "slow consumer ended",
        "slow consumer resumed",
        "publisher goes on without its journal (P7)",
        "lost journal or copied key shown (P6)",
        "refused for want of room (W11)",
        "refused by policy",
        "compressed batch delivered",
        "undecodable batch delivered (R1)",
        "history given up by a laggard (S3)",
        "stalled fetch abandoned (W8)",
        .. OfShares,
        .. OfDirectory,
        .. OfProofs,
        .. OfCombined,
        UntilDone.Deleted,
        Restores.Merged,
        Restores.ReaderAhead,
        "segment evicted (S4)",
        "segment brought back (S4)",
        "proposal dropped (E2)",
        "vote repeated in a higher attempt (E3)",
        "open batch kept (E6)",
        "slot reserved without a body (E6)",
        "open batch acked in a new epoch (E7)",
        "certificate forged with retired keys (E8)",
        "leaver switched off (E11)",
        "selection delivered (R8)",
        "end reported as unconfirmed (R9)",
    ];

    public static string ForgedFileIs(VerdictKind kind) => $"relay's file is {kind.ToString().ToLowerInvariant()} (H4)";
}
