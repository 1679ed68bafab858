using System.CommandLine;
using System.Text;
using Bft.Cli.Output;
using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>`bft queues purge`: drops the messages that wait in an AMQP queue.</summary>
internal static class PurgeCommand
{
    private static readonly Argument<string> Name = new("QUEUE") { Description = "The queue, in the virtual host of the URL." };
    private static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Do not ask. This is needed without a terminal." };

    public static Command Create() => new Subcommand("purge", "Drop the messages that wait in an AMQP queue.", RunAsync)
    {
        Takes = [Name, AmqpCaller.Url, Yes, AmqpCaller.Timeout],
        Examples = """
            Examples:
              bft queues purge resize
              bft queues purge resize --url amqps://admin:secret@gateway.example.org/jobs --yes

            Messages that consumers have not yet acknowledged stay. Other queues and the topic's readers keep theirs too.
            """,
    };

    private static async Task RunAsync(Session session)
    {
        (string queue, string vhost) = (session.Get(Name), AmqpCaller.VhostOf(session));
        CommandException.ThrowIf(
            Encoding.UTF8.GetByteCount(queue) is 0 or > WireText.ShortLengthMax, "a queue's name must have 1 to 255 bytes.");
        if (!session.Get(Yes))
        {
            CommandException.ThrowIf(Console.IsInputRedirected || session.IsJson, "nothing was purged. Pass --yes to purge the queue.");
            CommandException.ThrowIf(
                !await Question.AskAsync(session, $"Drop all messages that wait in the queue '{queue}' of the virtual host '{vhost}'?"),
                "nothing was purged.");
        }

        long count = await PurgeAsync(session, vhost, queue);
        session.Say($"The purge has dropped {Counted.Messages(count)} from the queue '{queue}'.");
        session.Event("purged", fields =>
        {
            fields.WriteString("vhost", vhost);
            fields.WriteString("name", queue);
            fields.WriteNumber("messages", count);
        });
    }

    private static async Task<long> PurgeAsync(Session session, string vhost, string queue)
    {
        await using AmqpCaller gateway = new(session, vhost);
        try
        {
            return (await gateway.CallAsync(AmqpCaller.Begin(Method.QueuePurge, queue).Flag(false).Written)).U32();
        }
        catch (AmqpException error)
        {
            throw new CommandException(ExitCode.Invalid, $"nothing was purged. The gateway has answered: {error.Message}.");
        }
    }
}
