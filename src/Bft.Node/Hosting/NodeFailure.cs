using System.Diagnostics.CodeAnalysis;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Storage;

namespace Bft.Node;

/// <summary>The exit codes of a witness process. Codes below 30 belong to the other <c>bft</c> commands.</summary>
internal static class NodeExitCode
{
    /// <summary>The witness was asked to stop, and stopped cleanly.</summary>
    public const int Ok = 0;

    /// <summary>cluster.yaml or an option is invalid.</summary>
    public const int Settings = 30;

    /// <summary>
    /// A key or certificate is missing, accessible to other users, malformed, or does not match cluster.yaml.
    /// </summary>
    public const int Key = 31;

    /// <summary>Another process is listening on the port or Unix socket.</summary>
    public const int PortTaken = 32;

    /// <summary>The data directory, or the prefix in the object store, belongs to another cluster or witness.</summary>
    public const int ForeignData = 33;

    /// <summary>Records that had been flushed to the journal are damaged or missing.</summary>
    public const int JournalDamaged = 34;

    /// <summary>The disk is full, a write or flush failed, or the data directory disappeared.</summary>
    public const int Disk = 35;

    /// <summary>The cryptography library could not be loaded, or failed its self-test.</summary>
    public const int Crypto = 36;

    /// <summary>Another process is using the data directory.</summary>
    public const int DataInUse = 37;

    /// <summary>The witness stopped because of a bug in Bft.</summary>
    public const int Defect = 70;
}

/// <summary>Thrown when a witness cannot start or cannot continue. The message tells the operator what to do.</summary>
[SuppressMessage("Naming", "CA1710", Justification = "It is what the operator sees: a failure with an exit code.")]
internal sealed class NodeFailure : Exception
{
    /// <summary>Creates a failure with an exit code, a message for the operator and an optional cause.</summary>
    public NodeFailure(int exitCode, string message, Exception? cause = null)
        : base(message, cause) => ExitCode = exitCode;

    /// <summary>
    /// The code with which the process should exit: one of the constants in <see cref="NodeExitCode"/>.
    /// </summary>
    public int ExitCode { get; }

    internal static NodeFailure Of(Exception cause) => cause switch
    {
        NodeFailure failure => failure,
        ClusterFileException => new NodeFailure(NodeExitCode.Settings, cause.Message, cause),
        MetricsAddressException address =>
            new NodeFailure(address.IsInUse ? NodeExitCode.PortTaken : NodeExitCode.Settings, cause.Message, cause.InnerException),
        KeyFileException => new NodeFailure(NodeExitCode.Key, cause.Message, cause),
        ForeignJournalException or JournalMismatchException or ForeignStoreException => new NodeFailure(NodeExitCode.ForeignData, cause.Message, cause),
        JournalDamageException => new NodeFailure(NodeExitCode.JournalDamaged, cause.Message, cause),
        StoreDamageException { Reading: { Status: JournalReadStatus.Damaged } read } => new NodeFailure(NodeExitCode.JournalDamaged,
            $"The witness has stopped, because it can read neither copy of an index page: {read.File} at byte {read.Offset}: "
            + $"{read.Reason} Start it again. If the damage lasts, the start recovers from it or says what to do.", cause),
        DiskException { Errno: 23 or 24 } => new NodeFailure( // ENFILE, EMFILE
            NodeExitCode.Disk, $"{cause.Message} The witness has stopped, because it could open no more files. Raise the "
                + "limit (LimitNOFILE under systemd, or ulimit -n), then start it again.", cause),
        DiskException { Errno: 1 or 13 or 30 } => new NodeFailure( // EPERM, EACCES, EROFS
            NodeExitCode.Disk, $"{cause.Message} The witness must be able to write the data directory and every file in "
                + "it. Check their owner and mode, and that the disk is not mounted read-only.", cause),
        DiskException or JournalPoisonedException => new NodeFailure(
            NodeExitCode.Disk, $"{cause.Message} The witness has stopped. Free space or repair the disk, then start it "
                + "again; it will rewrite any incomplete records.", cause),
        CryptoLibraryException => new NodeFailure(NodeExitCode.Crypto, cause.Message, cause),
        OutOfMemoryException => new NodeFailure(NodeExitCode.Defect,
            "The witness ran out of memory or threads. Raise its limits (MemoryMax and TasksMax under systemd), or set "
            + "retention limits so that its index stays smaller, then start it again.", cause),
        _ => new NodeFailure(NodeExitCode.Defect,
            $"The witness stopped because of an internal error. Please report this bug: {cause.ToString().ReplaceLineEndings(" ")}", cause),
    };
}
