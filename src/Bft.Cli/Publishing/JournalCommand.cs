using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Cli.Publishing;

/// <summary>`bft journal`: shows or discards what a failed publish has left for the next one.</summary>
internal static class JournalCommand
{
    private const int ShownMax = 50;
    private const int PreviewBytes = 48;

    private static readonly Argument<string> TopicName = new("TOPIC") { Description = "The journal's topic." };

    private static readonly Option<bool> Discard = new("--discard") { Description = "Keep later runs from sending the messages." };

    public static Command Create() => new Subcommand(
        "journal", "Show or discard the messages that a failed publish has left for the next one.", RunAsync)
    {
        Takes = [TopicName, Discard, Options.Cluster, Options.Identity, .. HostOptions.OfClient],
        Examples = """
            Examples:
              bft journal orders
              bft journal orders --discard

            The journal is on this machine, so no witness is needed. A message that has reached a witness may be certified
            although you discard it.
            """,
    };

    private static async Task RunAsync(Session session)
    {
        CommandException.ThrowIfAny(Topic.WhyIllegal(session.Get(TopicName)));
        Topic topic = new(session.Get(TopicName));
        bool discards = session.Get(Discard);
        await using Connection connection = Connection.OpenToAsk(session);
        IReadOnlyList<Message> messages =
            discards ? connection.Client.Journals.Discard(topic) : connection.Client.Journals.Read(topic);
        foreach (Message message in messages)
        {
            string preview = PayloadText.Preview(message.Payload.Span, PreviewBytes, PayloadText.AsLine);
            session.Event(new UnfinishedEvent(topic.Name, message.Subject, message.Payload.Length, preview, discards));
        }

        TextTable table = new(">Size", "Subject", "Beginning");
        foreach (Message message in messages.Take(ShownMax))
        {
            table.Add(Amounts.Size(message.Payload.Length), message.Subject, PayloadText.Preview(message.Payload.Span, PreviewBytes, PayloadText.AsLine));
        }

        table.Show(session, $"This identity has no unfinished messages of '{topic}' here.");
        if (messages.Count > 0)
        {
            session.Say(discards
                ? $"Discarded {Counted.Messages(messages.Count)}. What has reached a witness may be certified all the same."
                : $"The next publish in '{topic}' first sends {Counted.Messages(messages.Count)}. --discard prevents that.");
        }
    }
}
