using Bft.Cli.Files;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Node;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Cli;

/// <summary>Which exit code and sentence an exception is.</summary>
internal static class Failures
{
    public static (ExitCode Code, string Message) Of(Exception error) => error switch
    {
        CommandException command => (command.Code, command.Message),
        ServiceDefaults.MetricsAddressException => Of(NodeFailure.Of(error)),
        NodeFailure node => ((ExitCode)node.ExitCode, node.Message),
        ClusterFileException or KeyFileException => (ExitCode.Usage, error.Message),
        PublishRefusedException { Reason: RefusalReason.ProvenFaulty } or JournalLostException or ForkException
            or OrderException { IsFork: true } => (ExitCode.Evidence, error.Message),
        PublisherJournalException { InnerException: { } cause } when DiskOf(cause) is { } disk =>
            (ExitCode.Machine, $"cannot write the publisher's journal {disk.Path}: {FileProblem.Explain(disk, disk.Path)}"),
        _ when DiskOf(error) is { } disk => (ExitCode.Machine, $"cannot use {disk.Path}: {FileProblem.Explain(disk, disk.Path)}"),
        PublisherJournalException or CursorInUseException or JournalInUseException => (ExitCode.Machine, error.Message),
        TooFewAnswersException few => (few.IsRefusal ? ExitCode.Invalid : few.Answers == 0 ? ExitCode.Unreachable : ExitCode.UnderQuorum, few.Message),
        CommitteeException { Failure: CommitteeFailure.NotUrgent } => (ExitCode.Invalid, $"{error.Message}\n  Pass --urgent to approve it anyway."),
        CommitteeException { Failure: CommitteeFailure.Unreachable } => (ExitCode.Unreachable, error.Message),
        CommitteeException { Failure: CommitteeFailure.NoQuorum } => (ExitCode.UnderQuorum, error.Message),
        CommitteeException => (ExitCode.Invalid, error.Message),
        EndNotReachedException => (ExitCode.UnderQuorum, error.Message),
        WorkerSetupException => (ExitCode.Machine, error.Message),
        ReplyTimeoutException => (ExitCode.Timeout, error.Message),
        PublishException or SubscriptionException or MessagingException or DirectoryException or SharedChunkException =>
            (ExitCode.Invalid, error.Message),
        JournalDamageException or JournalMismatchException or JournalPoisonedException => (ExitCode.Machine, error.Message), // of a cursor
        Gateway.GatewayReplacedException => (ExitCode.Replaced, error.Message),
        CryptoLibraryException or Gateway.GatewayException => (ExitCode.Machine, error.Message),
        IOException or UnauthorizedAccessException =>
            (ExitCode.Machine, $"a file operation failed: {FileProblem.Explain(error)} The system said: {error.Message}"),
        _ => (ExitCode.Bug, $"internal error. Please report it with the details below.\n{Details(error)}"),
    };

    private static DiskException? DiskOf(Exception error) =>
        (error is JournalPoisonedException ? error.InnerException : error) as DiskException;

    /// <summary>The stack trace keeps its lines. The messages in it may quote a user, so they are escaped.</summary>
    private static string Details(Exception error)
    {
        string details = error.ToString();
        for (Exception? one = error; one is { Message.Length: > 0 }; one = one.InnerException)
        {
            details = details.Replace(one.Message, PlainText.Escape(one.Message), StringComparison.Ordinal);
        }

        return details.ReplaceLineEndings("\n");
    }
}
