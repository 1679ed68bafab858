using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Cursors;

/// <summary>`bft cursors`: lists, resets and deletes this identity's saved read positions.</summary>
internal static class CursorsCommand
{
    private static readonly Argument<string> TopicName = new("TOPIC") { Description = "The cursor's topic." };
    private static readonly Argument<string> Name = new("NAME") { Description = "The cursor's name, as given to `bft subscribe --cursor`." };

    private static readonly Argument<string?> OptionalName = new("NAME") { Description = Name.Description, Arity = ArgumentArity.ZeroOrOne };

    public static Option<string[]> Subject { get; } = new("--subject", "-s")
    {
        HelpName = "PATTERN",
        Description = "The cursor's subject patterns. They are needed only if several cursors have the name.",
    };

    private static Option[] Client => [Options.Cluster, Options.Identity, .. HostOptions.OfClient];

    public static Command Create() => new Subcommand(
        "cursors", "List, reset or remove the read positions that this identity has saved.", ListAsync)
    {
        Takes =
        [
            new Subcommand("list", "List the cursors. This is the default.", ListAsync) { Takes = Client },
            new Subcommand("reset", "Move a cursor back or ahead. By default it moves to the oldest retained message.", ResetAsync)
            {
                Takes = [TopicName, Name, Subject, StartOptions.Ordered, StartOptions.NoOrder, .. StartOptions.All, .. Client],
            },
            new Subcommand("accept-gaps", "Let a cursor, a group or a consumer go on without the messages that are gone by now.", AcceptGapsAsync)
            {
                Takes = [TopicName, OptionalName, Subject, LagCommand.Group, LagCommand.Name, .. Client],
            },
            new Subcommand("remove", "Remove a cursor. The topic's messages stay.", DeleteAsync)
            {
                Takes = [TopicName, Name, Subject, .. Client],
            },
            .. Client,
        ],
        Examples = """
            Examples:
              bft cursors
              bft cursors reset orders ledger --since 1h
              bft cursors reset orders ledger --from latest
              bft cursors accept-gaps orders ledger
              bft cursors accept-gaps jobs --group mill
              bft cursors remove orders ledger

            Cursors are files on this machine, next to the identity's key or in --data. A cursor that a subscriber is using
            cannot be reset or removed. `bft lag` shows how far behind a cursor is.
            """,
    };

    /// <summary>Returns the patterns of the cursor with this name, or null if it has none.</summary>
    /// <exception cref="CommandException">The patterns are invalid, or are needed to tell several cursors apart.</exception>
    public static IReadOnlyList<string>? SubjectsOf(Session session, Connection connection, Topic topic, string name)
    {
        string[]? given = session.Get(Subject) is { Length: > 0 } patterns ? patterns : null;
        string? problem = new SubscriptionOptions { CursorName = name, Subjects = given }.WhyIllegal();
        CommandException.ThrowIfAny(problem?.Replace("CursorName", "a cursor's name", StringComparison.Ordinal));
        SavedCursor[] named = [.. connection.Client.Cursors.List().Where(cursor => cursor.Topic == topic && string.Equals(cursor.Name, name, StringComparison.Ordinal))];
        return given is not null || named.Length == 0 || Array.Exists(named, cursor => cursor.Subjects is null) ? given
            : named is [var only] ? only.Subjects
            : throw new CommandException(ExitCode.Usage, $"several cursors are named '{name}'. Choose one with --subject; `bft cursors` lists them.");
    }

    public static CommandException Missing(Topic topic, string name) =>
        new(ExitCode.Usage, $"this identity has no cursor '{name}' for topic '{topic}'. `bft cursors` lists its cursors.");

    private static Connection Open(Session session)
    {
        // After a rotation, only the directory tells under which former key the cursors are kept.
        Connection connection = Connection.OpenToAsk(session);
        connection.LearnNames([connection.Client.Identity]);
        return connection;
    }

    private static async Task ListAsync(Session session)
    {
        await using Connection connection = Open(session);
        TextTable table = new("Topic", "Cursor", "Subjects", ">Last used");
        foreach (SavedCursor cursor in connection.Client.Cursors.List())
        {
            table.Add(cursor.Topic.Name, cursor.Name, string.Join(' ', cursor.Subjects ?? []), $"{Amounts.Age(cursor.LastUsed, session.Now)} ago");
            session.Event(CursorEvent.Of("cursor", cursor));
        }

        table.Show(session, "This identity has no cursors here. `bft subscribe --cursor NAME` creates one.");
        if (connection.Client.Cursors.CountUnnamed() is > 0 and int unnamed)
        {
            session.Note($"Cursors of an earlier version appear after their next use ({unnamed} here). Reset, remove and lag find them by name.");
        }
    }

    private static async Task ResetAsync(Session session)
    {
        await using Connection connection = Open(session);
        (Topic topic, string name) = (connection.TopicToRead(session.Get(TopicName)), session.Get(Name));
        SubscriptionOptions to = StartOptions.Of(session) with { CursorName = name, Subjects = SubjectsOf(session, connection, topic, name) };

        // A mistyped name would otherwise create a second cursor and leave the real one where it is.
        _ = connection.Client.Cursors.Read(topic, name, to.Subjects) ?? throw Missing(topic, name);
        await using MessageBus bus = connection.Client.CreateBus();
        await bus.ResetCursorAsync(topic, await StartOptions.WithPositionsAsync(session, connection, topic, to), session.Interrupted);
        session.Say($"✓ The cursor '{name}' of topic '{topic}' is reset.");
        session.Event(CursorEvent.Of("reset", new SavedCursor(topic, name, to.Subjects, session.Now)));
    }

    private static async Task AcceptGapsAsync(Session session)
    {
        string?[] readers = [session.Get(OptionalName), session.Get(LagCommand.Group), session.Get(LagCommand.Name)];
        CommandException.ThrowIf(readers.OfType<string>().ToArray() is not [{ Length: > 0 }], "give one of a cursor's name, --group and --name.");
        await using Connection connection = Open(session);
        Topic topic = connection.TopicToRead(session.Get(TopicName));
        if (session.Get(OptionalName) is not { } name)
        {
            await AcceptWorkerGapsAsync(session, connection, topic);
            return;
        }

        IReadOnlyList<string>? subjects = SubjectsOf(session, connection, topic, name);
        if (connection.Client.Cursors.Read(topic, name, subjects) is null)
        {
            throw Missing(topic, name);
        }

        SayAccepted(session, topic, $"cursor '{name}'", await connection.Client.Cursors.AcceptGapsAsync(topic, name, subjects, session.Interrupted));
        session.Event(CursorEvent.Of("gapsAccepted", new SavedCursor(topic, name, subjects, session.Now)));
    }

    private static async Task AcceptWorkerGapsAsync(Session session, Connection connection, Topic topic)
    {
        ConsumeOptions worker = session.Get(LagCommand.Group) is { } group
            ? new() { Group = connection.Group(group) }
            : new() { Name = session.Get(LagCommand.Name)! };
        string kind = worker.Group is null ? "consumer" : "group";
        string name = worker.Group ?? worker.Name;
        await using MessageBus bus = connection.CreateBus();
        IReadOnlyList<SlotsSkipped> gaps = await BusConnection.CallAsync(
            session, connection, timeout: null, stop => bus.AcceptGapsAsync(topic.Name, worker, stop),
            "the witnesses did not answer", "The gaps may have been accepted.")
            ?? throw new CommandException(ExitCode.Usage, $"no {kind} '{name}' has worked on topic '{topic}'.");
        SayAccepted(session, topic, $"{kind} '{name}'", gaps);
        session.Event(new WorkerGapsAcceptedEvent(ReaderJson.Of(topic, kind, name)));
    }

    private static void SayAccepted(Session session, Topic topic, string reader, IReadOnlyList<SlotsSkipped> gaps)
    {
        session.Say($"✓ The {reader} of topic '{topic}' can go on without what is gone by now.");
        foreach (SlotsSkipped gap in gaps)
        {
            string cause = gap.IsWithheld ? "This identity may not read the dead letters in"
                : gap.IsLost ? "A restore has lost"
                : "Retention has deleted";
            session.Say($"  {cause} the unread batches {gap.First} to {gap.Floor.Preceding} of stream {gap.Stream}.");
        }
    }

    private static async Task DeleteAsync(Session session)
    {
        await using Connection connection = Open(session);
        // A cursor can be deleted after its topic has lost its policy.
        Topic topic = Topic.WhyIllegal(session.Get(TopicName)) is { } reason ? throw new CommandException(ExitCode.Usage, reason)
            : new(connection.FullTopicName(session.Get(TopicName)));
        SavedCursor cursor = new(topic, session.Get(Name), SubjectsOf(session, connection, topic, session.Get(Name)), session.Now);
        await using MessageBus bus = connection.Client.CreateBus();
        session.Say(bus.DeleteCursor(topic, cursor.Name, cursor.Subjects)
            ? $"✓ The cursor '{cursor.Name}' of topic '{topic}' is deleted."
            : throw Missing(topic, cursor.Name));
        session.Event(CursorEvent.Of("deleted", cursor));
    }
}
