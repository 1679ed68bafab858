using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Subscribing;
using Bft.Messaging;

namespace Bft.Cli.Messaging;

/// <summary>`bft inbox`: prints this client's mail, and acknowledges each message once it is written.</summary>
internal static class InboxCommand
{
    private static readonly Option<bool> DiscardUndecryptable = new("--discard-undecryptable")
    {
        Description = "Give up mail that does not open on this host, for good. Without it, such mail stays unread, and the command fails.",
    };

    public static Command Create() => new Subcommand(
        "inbox", "Print the messages that were sent to this client and are not yet read.", BusConnection.Running(RunAsync))
    {
        Takes =
        [
            Options.Cluster, Options.Identity, MessageLoop.Count, SubscribeOptions.UntilEnd, SubscribeOptions.Subject,
            SubscribeOptions.Dedupe, SubscribeOptions.Raw, SubscribeOptions.AllowGaps, DiscardUndecryptable, MessageLoop.Timeout,
            LargeOutput.SpoolBytes, .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft inbox --identity bob
              bft inbox --identity bob --count 1 --raw > order.json

            Each line starts with the verified sender. A message that is printed counts as read, and a sender that
            uses `bft send --wait` is told that it was accepted. Each choice of --subject remembers what it has read by itself.
            The witnesses keep mail until a run without --subject has read it.
            """,
    };

    private static async Task RunAsync(Session session, Connection connection, MessageBus bus)
    {
        MessageFormat format = MessagePrinter.FormatOf(session, session.Get(SubscribeOptions.Raw));
        using MessagePrinter printer = new(format, isDurable: true, session.Interrupted);
        ReadOptions options = new()
        {
            UntilEnd = session.Get(SubscribeOptions.UntilEnd),
            Subjects = SubscribeOptions.SubjectsOf(session),
            DuplicateWindow = session.Get(SubscribeOptions.Dedupe) ?? 0,
            AllowGaps = session.Get(SubscribeOptions.AllowGaps),
            IncludeUndecryptable = session.Get(DiscardUndecryptable),
        };
        await MessageLoop.RunAsync(session, connection, onlyPrints: true, token => bus.ReadInboxAsync(options, token), message =>
        {
            LargeOutput.RequireParts(session, message);
            printer.Print("message", message);

            // Only a confirmation can take long. Any other message that was printed must not come again after a signal.
            return message.AckAsync(message.Envelope.IsAckRequested ? session.Interrupted : CancellationToken.None);
        });
    }
}
