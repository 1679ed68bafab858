using System.CommandLine;
using System.Text;
using Bft.Cli.Output;
using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>`bft queues purge` and `remove`: drop the messages that wait in an AMQP queue, or the queue with them.</summary>
internal static class PurgeCommand
{
    private static readonly Argument<string> Name = new("QUEUE") { Description = "The queue, in the virtual host of the URL." };
    private static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Do not ask. This is needed without a terminal." };

    public static Command Create() => new Subcommand("purge", "Drop the messages that wait in an AMQP queue.", PurgeAsync)
    {
        Takes = [Name, AmqpCaller.Url, Yes, AmqpCaller.Timeout],
        Examples = """
            Examples:
              bft queues purge resize
              bft queues purge resize --url amqps://admin:secret@gateway.example.org/jobs --yes

            Messages that consumers have not yet acknowledged stay. Other queues and the topic's readers keep theirs too.
            """,
    };

    public static Command CreateRemove() => new Subcommand("remove", "Remove an AMQP queue with its messages and bindings.", RemoveAsync)
    {
        Takes = [Name, AmqpCaller.Url, Yes, AmqpCaller.Timeout],
        Examples = """
            Examples:
              bft queues remove resize

            Its consumers are cancelled. A queue's arguments cannot change, so remove it before you declare it with others.
            """,
    };

    private static async Task PurgeAsync(Session session)
    {
        string queue = await ConfirmAsync(session, "purged", "Drop all messages that wait in");
        long count = await CallAsync(session, "purged", AmqpCaller.Begin(Method.QueuePurge, queue).Flag(false));
        session.Say($"The purge has dropped {Counted.Messages(count)} from the queue '{queue}'.");
    }

    private static async Task RemoveAsync(Session session)
    {
        string queue = await ConfirmAsync(session, "removed", "Remove, with all its messages,");

        // Deleting a queue that does not exist succeeds, so a passive declaration finds a mistyped name first.
        long count = await CallAsync(
            session, "removed",
            AmqpCaller.Begin(Method.QueueDeclare, queue).Flag(true).LongBytes([]),
            AmqpCaller.Begin(Method.QueueDelete, queue).Flag(false));
        session.Say($"The queue '{queue}' is removed. {Counted.Messages(count)} had been waiting in it.");
    }

    /// <summary>Returns the queue's name.</summary>
    private static async Task<string> ConfirmAsync(Session session, string outcome, string question)
    {
        string queue = session.Get(Name);
        string vhost = AmqpCaller.VhostOf(session);
        CommandException.ThrowIf(
            Encoding.UTF8.GetByteCount(queue) is 0 or > WireText.ShortLengthMax, "a queue's name must have 1 to 255 bytes.");
        if (!session.Get(Yes))
        {
            CommandException.ThrowIf(Console.IsInputRedirected || session.IsJson, $"nothing was {outcome}. Pass --yes to go ahead.");
            CommandException.ThrowIf(
                !await Prompt.AskAsync(session, $"{question} the queue '{queue}' of the virtual host '{vhost}'?"),
                $"nothing was {outcome}.");
        }

        return queue;
    }

    /// <summary>Returns the number of messages in the last method's answer, and writes it as an event.</summary>
    private static async Task<long> CallAsync(Session session, string outcome, params FieldWriter[] methods)
    {
        string vhost = AmqpCaller.VhostOf(session);
        await using AmqpCaller gateway = new(session, vhost);
        try
        {
            foreach (FieldWriter check in methods[..^1])
            {
                await gateway.CallAsync(check.Written);
            }

            long count = (await gateway.CallAsync(methods[^1].Written)).U32();
            session.Event(new QueueEmptiedEvent(outcome, vhost, session.Get(Name), count));
            return count;
        }
        catch (AmqpException error)
        {
            throw new CommandException(ExitCode.Invalid, $"nothing was {outcome}. The gateway has answered: {error.Message}.");
        }
    }
}
