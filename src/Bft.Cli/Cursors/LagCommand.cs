using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Cli.Cursors;

/// <summary>`bft lag`: shows how many messages a cursor, a consumer or a group has not finished.</summary>
internal static class LagCommand
{
    private const int StreamsShown = 20;

    private static readonly Argument<string> TopicName = new("TOPIC") { Description = "The topic that is being read." };

    private static readonly Option<string?> Cursor = new("--cursor")
    {
        HelpName = "NAME",
        Description = "A cursor of this identity. Default: all its cursors for the topic.",
    };

    public static Option<string?> Group { get; } = new("--group", "-g") { HelpName = "NAME", Description = "A consumer group of `bft consume`." };

    public static Option<string?> Name { get; } = new("--name")
    {
        HelpName = "NAME",
        Description = "A consumer without a group, as named in `bft consume`. There the default name is consume.",
    };

    public static Command Create() => new Subcommand(
        "lag", "Show how far a cursor, a consumer or a group is behind a topic's end.", RunAsync)
    {
        Takes =
        [
            TopicName, Options.Cluster, Options.Identity, Cursor, CursorsCommand.Subject, Group, Name, Connection.AnswerTime,
            .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft lag orders --cursor ledger
              bft lag jobs --group mill --json
              bft lag jobs --name consume

            The reader may be running. The numbers and ages of unread messages are the witnesses' claims, merged from at
            least n - f answers. For a cursor with subjects, they include the messages of other subjects. Without any cursor,
            the command lists the topic's streams as a new reader would find them. It fails, as the reader would, if the witnesses
            lack a batch that the cursor has passed, or have another one in its place.

            For a consumer or a group, the command counts the open jobs. `bft group show` says more about a group.
            """,
    };

    private static async Task RunAsync(Session session)
    {
        CommandException.ThrowIf(((Option[])[Cursor, Group, Name]).Count(session.Has) > 1, "use only one of --cursor, --group and --name.");
        CommandException.ThrowIf(session.Get(Group) is "" || session.Get(Name) is "", "--group and --name must not be empty.");
        await using Connection connection = Connection.OpenToAsk(session);
        (BftClient client, Topic topic) = (connection.Client, connection.TopicToRead(session.Get(TopicName)));
        await using Subscribing.MissingTopic missing = new(session, connection, topic);
        await missing.WaitAsync();
        await ShowReadersAsync(session, connection, topic);
        await client.Directory.CheckAsync(cluster => !cluster.Directory.IsUsed, session.Interrupted);
        await HoldView.ShowAsync(session, client, topic);
    }

    private static async Task ShowReadersAsync(Session session, Connection connection, Topic topic)
    {
        BftClient client = connection.Client;
        if (session.Get(Group) is { } group)
        {
            group = connection.Group(group);
            IReadOnlyList<StreamInfo>? left = await CountAsync(session, connection, (bus, stop) => bus.GetGroupLagAsync(topic.Name, group, stop));
            if (left is null)
            {
                session.Note($"The group '{group}' has not worked on topic '{topic}' yet.");
            }

            Show(session, connection, topic, ("group", group), left ?? await client.GetStreamsAsync(topic, null, session.Interrupted));
            return;
        }

        if (session.Get(Name) is { } consumer)
        {
            IReadOnlyList<StreamInfo> left = await CountAsync(session, connection, (bus, stop) => bus.GetConsumerLagAsync(topic.Name, consumer, stop))
                ?? throw new CommandException(
                    ExitCode.Usage, $"this identity has no progress of a consumer '{consumer}' for topic '{topic}' on this machine.");
            Show(session, connection, topic, ("consumer", consumer), left);
            return;
        }

        (string Name, IReadOnlyList<string>? Subjects)[] cursors = session.Get(Cursor) is { } one
            ? [(one, CursorsCommand.SubjectsOf(session, connection, topic, one))]
            : [.. client.Cursors.List().Where(cursor => cursor.Topic == topic).Select(cursor => (cursor.Name, cursor.Subjects))];
        foreach ((string name, IReadOnlyList<string>? subjects) in cursors)
        {
            Cursor position = client.Cursors.Read(topic, name, subjects) ?? throw CursorsCommand.Missing(topic, name);
            IReadOnlyList<StreamInfo> unread = await client.GetStreamsAsync(topic, position, session.Interrupted);
            await BusConnection.CallAsync(
                session, connection, session.Get(Connection.AnswerTime), CheckAsync, "the cursor could not be checked", "The lag is unknown.");
            Show(session, connection, topic, ("cursor", name), unread);

            async Task<bool> CheckAsync(CancellationToken stop)
            {
                await client.Cursors.CheckAsync(position, name, stop);
                return true;
            }
        }

        if (cursors.Length == 0)
        {
            Show(session, connection, topic, ("cursor", null), await client.GetStreamsAsync(topic, null, session.Interrupted));
        }
    }

    /// <summary>Counting open jobs also reads topics, which would wait for the witnesses for ever.</summary>
    private static async Task<IReadOnlyList<StreamInfo>?> CountAsync(
        Session session, Connection connection, Func<MessageBus, CancellationToken, Task<IReadOnlyList<StreamInfo>?>> count)
    {
        await using MessageBus bus = connection.CreateBus();
        return await BusConnection.CallAsync(
            session, connection, session.Get(Connection.AnswerTime), stop => count(bus, stop),
            "the open jobs could not be counted", "The lag is unknown.");
    }

    private static void Show(Session session, Connection connection, Topic topic, (string Kind, string? Name) reader, IReadOnlyList<StreamInfo> streams)
    {
        connection.LearnNames(streams.Select(stream => stream.Publisher));
        StreamInfo[] sorted = [.. streams.OrderByDescending(stream => stream.Messages).ThenBy(stream => stream.Stream)];
        (long messages, bool isEstimate) = (streams.Sum(stream => stream.Messages), streams.Any(stream => stream.IsEstimate));
        TextTable table = new("Publisher", "Stream", ">Next batch", ">End", ">Unread", ">Oldest unread");
        foreach (StreamInfo stream in sorted.Take(StreamsShown))
        {
            table.Add(
                connection.Cluster.LabelOf(stream.Publisher), stream.Stream.ToString()[..8],
                stream.Start.ToString(), stream.End.ToString(), Amounts.Number(stream.Messages, stream.IsEstimate),
                stream.Oldest is { } oldest ? $"{Amounts.Age(oldest, session.Now)} ago" : "");
        }

        table.Show(session, $"Topic '{topic}' has no messages.");
        if (sorted.Length > StreamsShown)
        {
            session.Answer($"… and {sorted.Length - StreamsShown:N0} more streams; --json lists them.");
        }

        string who = reader.Name is null ? "This identity has no cursor here. A new reader would be" : $"The {reader.Kind} '{reader.Name}' is";
        session.Answer($"{who} {(isEstimate ? "about " : "")}{Counted.Messages(messages)} behind, by the witnesses' count.");
        session.Event(new LagEvent(
            Reader: ReaderJson.Of(topic, reader.Kind, reader.Name),
            Messages: messages,
            Estimated: isEstimate,
            Streams: sorted.Select(stream => new StreamLagJson(
                Stream: stream.Stream.ToString(),
                Publisher: stream.Publisher.ToString(),
                Next: stream.Start.Value,
                End: stream.End.Value,
                Messages: stream.Messages,
                Oldest: stream.Oldest?.UtcDateTime.ToString("O")))));
    }
}
