using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Publishing;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Cli.Messaging;

/// <summary>`bft send`: puts one message into a client's inbox.</summary>
internal static class SendCommand
{
    private static readonly Argument<string> Recipient = new("RECIPIENT") { Description = "The client's name, such as bob or bob@acme." };

    private static readonly Argument<string?> Text = new("TEXT")
    {
        Description = "The text to send. It is the same as --message.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Option<TimeSpan?> Wait = Options.Time(
        "--wait", "Wait at most this long until the recipient has accepted the message. It expires afterwards.");

    private static readonly Option<string?> Receipt = new("--receipt", "-r")
    {
        HelpName = "FILE",
        Description = "Save the message's receipt for `bft verify`, or with --wait the receipt of the recipient's acceptance.",
    };

    public static Command Create() => new Subcommand(
        "send", "Send a message to one client's inbox.", BusConnection.Running(RunAsync))
    {
        Takes =
        [
            Recipient, Text, Options.Cluster, Options.Identity, OneMessage.Text, OneMessage.File, MessageOptions.Id, Wait,
            MessageOptions.TimeToLive, Receipt, OneMessage.Encrypt, PublishOptions.Timeout, .. MessageOptions.All,
            .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft send bob hi
              bft send bob --file order.json --wait 30s --receipt accepted.receipt

            The recipient reads with `bft inbox`. A mailbox keeps unread mail, and refuses an organisation that has 64 MB of it
            there. To reach a group, all or none, publish to a topic that it may read.
            """,
    };

    private static async Task RunAsync(Session session, Connection connection, MessageBus bus)
    {
        string recipient = session.Get(Recipient);
        SendOptions options = new()
        {
            MsgId = MessageOptions.IdOf(session),
            WaitForAck = session.Get(Wait),
            TimeToLive = session.Get(MessageOptions.TimeToLive),
            Encrypt = session.Get(OneMessage.Encrypt),
        };
        Message message = await OneMessage.ReadAsync(session, connection, session.Get(Text));
        using ReplacedFile? receipt = session.Get(Receipt) is { } path ? new ReplacedFile(path, "the receipt file", flushesEachWrite: true) : null;
        SendResult sent = options.WaitForAck is { } wait
            ? await BusConnection.AnswerAsync(connection, wait, bus.SendAsync(recipient, message, options, session.Interrupted))
            : await BusConnection.CertifyAsync(
                session, connection, session.Get(PublishOptions.Timeout), token => bus.SendAsync(recipient, message, options, token));
        CommandException.ThrowIf(
            receipt is not null && options.WaitForAck is not null && sent.Acceptance is null,
            "the recipient has accepted the message, but no receipt was saved, because it would reveal its other answers. "
            + "Ask the recipient to upgrade Bft.",
            ExitCode.Invalid);
        receipt?.Write((sent.Acceptance ?? sent.Published.ToReceipt()).Encode());
        receipt?.Complete();
        Report(session, recipient, sent, isAccepted: options.WaitForAck is not null);
    }

    private static void Report(Session session, string recipient, SendResult sent, bool isAccepted)
    {
        string name = PlainText.Escape(recipient);
        session.Say(isAccepted ? $"✓ {name} has accepted the message." : $"✓ The message is certified in the inbox of {name}.");
        MessagePosition position = sent.Published.MessagePosition;
        session.Event(new SentEvent(recipient, position.Stream.ToString(), position.Sequence.Value, position.Index, isAccepted));
    }
}
