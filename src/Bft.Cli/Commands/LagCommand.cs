using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Cli.Commands;

/// <summary>`bft lag`: shows how many messages a cursor or a consumer group has not finished.</summary>
internal static class LagCommand
{
    private const int StreamsShown = 20;

    private static readonly Argument<string> TopicName = new("TOPIC") { Description = "The topic that is being read." };

    private static readonly Option<string?> Cursor = new("--cursor")
    {
        HelpName = "NAME",
        Description = "A cursor of this identity. Default: all its cursors for the topic.",
    };

    private static readonly Option<string?> Group = new("--group", "-g") { HelpName = "NAME", Description = "A consumer group of `bft consume`." };

    public static Command Create(Interruption interruption)
    {
        Command command = new("lag", "Show how far a cursor or a consumer group is behind a topic's end.")
        {
            TopicName, Options.Cluster, Options.Identity, Cursor, CursorsCommand.Subject, Group, Connection.AnswerTime,
        };
        HelpWithExamples.Add(command, """
            Examples:
              bft lag orders --cursor ledger
              bft lag jobs --group mill --json

            The reader may be running. The numbers and ages of unread messages are the witnesses' claims, merged from at
            least n - f answers. For a cursor with subjects, they include the messages of other subjects. Without any cursor,
            the command lists the topic's streams as a new reader would find them.
            """);
        HostOptions.AddToClient(command);
        Session.Bind(command, interruption, session => BusConnection.ExplainingAsync(() => RunAsync(session)));
        return command;
    }

    private static async Task<ExitCode> RunAsync(Session session)
    {
        await using Connection connection = session.Has(Cursor) && session.Has(Group)
            ? throw new CommandException(ExitCode.Usage, "use only one of --cursor and --group.")
            : Connection.OpenToAsk(session);
        (BftClient client, Topic topic) = (connection.Client, connection.ReadableTopic(session.Get(TopicName)));
        if (session.Get(Group) is { } group)
        {
            _ = connection.Topic($"group/{group}");
            await using MessageBus bus = client.CreateBus();
            IReadOnlyList<StreamInfo>? left = await bus.GetGroupLagAsync(topic.Name, group, session.Interrupted);
            if (left is null)
            {
                session.Note($"The group '{group}' has not worked on topic '{topic}' yet.");
            }

            Show(session, connection, topic, ("group", group), left ?? await client.GetStreamsAsync(topic, null, session.Interrupted));
            return ExitCode.Ok;
        }

        (string Name, IReadOnlyList<string>? Subjects)[] cursors = session.Get(Cursor) is { } one
            ? [(one, CursorsCommand.SubjectsOf(session, connection, topic, one))]
            : [.. client.Cursors.List().Where(cursor => cursor.Topic == topic).Select(cursor => (cursor.Name, cursor.Subjects))];
        foreach ((string name, IReadOnlyList<string>? subjects) in cursors)
        {
            Cursor position = client.Cursors.Read(topic, name, subjects) ?? throw CursorsCommand.Missing(topic, name);
            Show(session, connection, topic, ("cursor", name), await client.GetStreamsAsync(topic, position, session.Interrupted));
        }

        if (cursors.Length == 0)
        {
            Show(session, connection, topic, ("cursor", null), await client.GetStreamsAsync(topic, null, session.Interrupted));
        }

        return ExitCode.Ok;
    }

    private static void Show(Session session, Connection connection, Topic topic, (string Kind, string? Name) reader, IReadOnlyList<StreamInfo> streams)
    {
        StreamInfo[] sorted = [.. streams.OrderByDescending(stream => stream.Messages).ThenBy(stream => stream.Stream)];
        (long messages, bool isEstimate) = (streams.Sum(stream => stream.Messages), streams.Any(stream => stream.IsEstimate));
        TextTable table = new("Publisher", "Stream", ">Next batch", ">End", ">Unread", ">Oldest unread");
        foreach (StreamInfo stream in sorted.Take(StreamsShown))
        {
            table.Add(
                connection.Cluster.ClientOf(stream.Publisher)?.Name ?? stream.Publisher.ToString()[..8], stream.Stream.ToString()[..8],
                stream.Start.ToString(), stream.End.ToString(), Amounts.Number(stream.Messages, stream.IsEstimate),
                stream.Oldest is { } oldest ? $"{Amounts.Age(oldest)} ago" : "");
        }

        table.Show(session, $"Topic '{topic}' has no messages.");
        if (sorted.Length > StreamsShown)
        {
            session.Answer($"… and {sorted.Length - StreamsShown:N0} more streams; --json lists them.");
        }

        string who = reader.Name is null ? "This identity has no cursor here. A new reader would be" : $"The {reader.Kind} '{reader.Name}' is";
        session.Answer($"{who} {(isEstimate ? "about " : "")}{Counted.Messages(messages)} behind, by the witnesses' count.");
        session.Event("lag", fields =>
        {
            fields.WriteString("topic", topic.Name);
            fields.WriteString(reader.Kind, reader.Name);
            fields.WriteNumber("messages", messages);
            fields.WriteBoolean("estimated", isEstimate);
            fields.WriteStartArray("streams");
            foreach (StreamInfo stream in sorted)
            {
                fields.WriteStartObject();
                fields.WriteString("stream", stream.Stream.ToString());
                fields.WriteString("publisher", stream.Publisher.ToString());
                fields.WriteNumber("next", stream.Start.Value);
                fields.WriteNumber("end", stream.End.Value);
                fields.WriteNumber("messages", stream.Messages);
                fields.WriteString("oldest", stream.Oldest?.UtcDateTime.ToString("O"));
                fields.WriteEndObject();
            }

            fields.WriteEndArray();
        });
    }
}
