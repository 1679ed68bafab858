using Bft.Node;

namespace Bft.Cli;

/// <summary>How a command ended. The one table: docs/cli.md repeats it and `bft --help` prints it.</summary>
internal enum ExitCode
{
    /// <summary>Done.</summary>
    Ok = 0,

    /// <summary>The command line or a file that it names is wrong; nothing was done.</summary>
    Usage = 1,

    /// <summary>No witness could be reached.</summary>
    Unreachable = 2,

    /// <summary>This machine refused: the disk, a permission, a library that is missing, a cursor that is in use or damaged.</summary>
    Machine = 3,

    /// <summary>Something is not valid: a receipt, a payload, a line above the limit, a message that the policy refuses.</summary>
    Invalid = 10,

    /// <summary>Some witnesses answered, but fewer than a quorum.</summary>
    UnderQuorum = 12,

    /// <summary>Evidence of a fault was met, or is held by the witnesses.</summary>
    Evidence = 13,

    /// <summary>`bench --compare`: a figure lost more than a tenth against the published ones. `plan --validate`: a prediction is off by more than a quarter.</summary>
    Slower = 14,

    /// <summary>The time given by --timeout is over.</summary>
    Timeout = 20,

    /// <summary>`node`: cluster.yaml or an option cannot be used.</summary>
    NodeSettings = NodeExitCode.Settings,

    /// <summary>`node`: a key or certificate is missing, open to others, malformed, or not the one that cluster.yaml names.</summary>
    NodeKey = NodeExitCode.Key,

    /// <summary>`node`: another process listens there.</summary>
    NodePortTaken = NodeExitCode.PortTaken,

    /// <summary>`node`: the data directory belongs to another cluster or witness.</summary>
    NodeForeignData = NodeExitCode.ForeignData,

    /// <summary>`node`: records that were durable are lost.</summary>
    NodeJournalDamaged = NodeExitCode.JournalDamaged,

    /// <summary>`node`: the disk refused a write or flush, is full, or lost the data directory.</summary>
    NodeDisk = NodeExitCode.Disk,

    /// <summary>`node`: the bundled libsodium could not be loaded or failed its self-test.</summary>
    NodeCrypto = NodeExitCode.Crypto,

    /// <summary>`node`: another process uses the data directory.</summary>
    NodeDataInUse = NodeExitCode.DataInUse,

    /// <summary>A bug of this program.</summary>
    Bug = NodeExitCode.Defect,

    /// <summary>SIGINT (Ctrl-C).</summary>
    Interrupted = 130,

    /// <summary>SIGQUIT.</summary>
    Quit = 131,

    /// <summary>SIGTERM.</summary>
    Terminated = 143,
}

internal static class ExitCodes
{
    /// <summary>Each code with what it says, in the order of the numbers.</summary>
    public static IReadOnlyList<(ExitCode Code, string Meaning)> Table { get; } =
    [
        (ExitCode.Ok, "success"),
        (ExitCode.Usage, "invalid command line, cluster.yaml or key file; nothing was done"),
        (ExitCode.Unreachable, "no witness could be reached"),
        (ExitCode.Machine, "local error: disk, permissions, crypto library, or a cursor that is in use or damaged"),
        (ExitCode.Invalid, "verification failed, a message is too large, or a message, topic or key was refused"),
        (ExitCode.UnderQuorum, "fewer than a quorum of witnesses answered or are acknowledging batches"),
        (ExitCode.Evidence, "evidence of a faulty publisher or witness was found"),
        (ExitCode.Slower, "bench --compare: a result is over 10 % worse; plan --validate: a prediction is over 25 % off"),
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
