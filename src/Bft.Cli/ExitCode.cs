using Bft.Node;

namespace Bft.Cli;

/// <summary>How a command ended. <see cref="ExitCodes.Table"/> says what each code means.</summary>
internal enum ExitCode
{
    Ok = 0,
    Usage = 1,
    Unreachable = 2,
    Machine = 3,
    Invalid = 10,
    Partial = 11,
    UnderQuorum = 12,
    Evidence = 13,
    Slower = 14,
    Replaced = 15,
    WorkFailed = 17,
    Findings = 18,
    Timeout = 20,
    NodeSettings = NodeExitCode.Settings,
    NodeKey = NodeExitCode.Key,
    NodePortTaken = NodeExitCode.PortTaken,
    NodeForeignData = NodeExitCode.ForeignData,
    NodeJournalDamaged = NodeExitCode.JournalDamaged,
    NodeDisk = NodeExitCode.Disk,
    NodeCrypto = NodeExitCode.Crypto,
    NodeDataInUse = NodeExitCode.DataInUse,
    Bug = NodeExitCode.Defect,
    Interrupted = 130,
    Quit = 131,
    Terminated = 143,
}

internal static class ExitCodes
{
    /// <summary>Each code with its meaning. `bft --help` prints it, and docs/reference/cli.md repeats it.</summary>
    public static IReadOnlyList<(ExitCode Code, string Meaning)> Table { get; } =
    [
        (ExitCode.Ok, "success"),
        (ExitCode.Usage, "invalid command line, cluster.yaml or key file; nothing was done"),
        (ExitCode.Unreachable, "no witness could be reached"),
        (ExitCode.Machine, "local error: disk, permissions, crypto library, or a cursor that is in use or damaged"),
        (ExitCode.Invalid, "verification failed, a message is too large, or a message, topic or key was refused"),
        (ExitCode.Partial, "verify: a genuine export is not known to be the whole topic (see --allow-partial), or --which-first is not proven"),
        (ExitCode.UnderQuorum, "fewer than a quorum of witnesses answered or are acknowledging batches"),
        (ExitCode.Evidence, "evidence of a faulty publisher or witness was found"),
        (ExitCode.Slower, "bench --compare: a result is over 10 % worse; plan --validate: a prediction is over 25 % off"),
        (ExitCode.Replaced, "gateway: a newer process with the same key has taken over"),
        (ExitCode.WorkFailed, "consume --count, reply --count: a job or request has failed"),
        (ExitCode.Findings, "doctor: a quorum is serving, but something else is wrong"),
        (ExitCode.Timeout, "timed out without progress (see --timeout)"),
        (ExitCode.NodeSettings, "node: invalid cluster.yaml or option"),
        (ExitCode.NodeKey, "node: a key or certificate is missing, accessible to others, or does not match cluster.yaml"),
        (ExitCode.NodePortTaken, "node: the port or Unix socket is already in use"),
        (ExitCode.NodeForeignData, "node: the data directory, or the prefix in the object store, belongs to another cluster or witness"),
        (ExitCode.NodeJournalDamaged, "node: journal records are damaged or missing"),
        (ExitCode.NodeDisk, "node: a disk write failed, the disk is full, or the data directory disappeared"),
        (ExitCode.NodeCrypto, "node: the bundled libsodium could not be loaded or failed its self-test"),
        (ExitCode.NodeDataInUse, "node: another process is using the data directory"),
        (ExitCode.Bug, "internal error; please report it"),
        (ExitCode.Interrupted, "interrupted (Ctrl-C)"),
        (ExitCode.Quit, "quit (SIGQUIT)"),
        (ExitCode.Terminated, "terminated (SIGTERM)"),
    ];
}
