using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Help;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Directories;

/// <summary>`bft topic`: adds, shows, changes, purges and removes an organisation's topics.</summary>
internal static class TopicCommand
{
    private static readonly Argument<string> Name = new("TOPIC") { Description = "A topic's name, or a prefix followed by *." };
    private static readonly ListOptions Publishers = new(EntryLists.Writers, "publish", "may publish");
    private static readonly ListOptions Readers = new(EntryLists.Readers, "read", "may read");
    private static readonly LimitOption<long> Bytes =
        new("--retain-bytes", "SIZE", "How much of each topic is kept", "10GB", Quantity.Bytes);
    private static readonly LimitOption<TimeSpan> Age =
        new("--retain-age", "TIME", "How long messages are kept", "30d", Quantity.Duration);

    private static readonly LimitOption<TimeSpan> History =
        new("--retain-history-age", "TIME", "How long the signatures of deleted messages are kept", "1y", Quantity.Duration);

    private static readonly Option<bool> Keep = new("--keep-messages")
    {
        Description = "Remove only the entry. If a wider entry would show the messages to other readers, close it instead.",
    };

    private static readonly Option<bool> AppendOnly = new("--append-only")
    {
        Description = "Promise that the topic is never purged, and keeps each message for its --retain-age, or else for ever. "
            + "It inherits no retention. You cannot take this back.",
    };

    private static readonly Option<string[]> UntilDone = new("--until-done")
    {
        HelpName = "NAMES",
        Description = "Keep each message until these groups and gateways are done with it, separated by commas, or none. "
            + "Without another retention, it is deleted then. Write GROUP=PATTERN for each --subject of a group's workers.",
    };

    private static readonly Option<bool> Ordered = new("--ordered")
    {
        Description = "Give the topic one order for all readers. Each organisation's orderer takes part; see `bft order`.",
    };

    private static readonly Option<string[]> Orderers = new("--orderers")
    {
        HelpName = "NAMES",
        Description = "The clients that order the topic, separated by commas. A change needs the approval of the present ones. "
            + "none ends the order, and deletes its positions.",
    };

    private static Option[] Retention => [Bytes.Option, Age.Option, History.Option, UntilDone, AppendOnly, Ordered, Orderers];

    public static Command Create()
    {
        Command command = new("topic", "List topics, set the rights and retention of your organisation's topics, or remove them.")
        {
            new Subcommand("add", "Add an entry for a topic, or for all topics with a prefix.",
                DirectoryRun.Changing(Add, WordOf, SetsOrder))
            {
                Takes = [Name, .. Publishers.All, .. Readers.All, .. Retention, .. DirectoryRun.ToChange],
                Examples = """
                    Examples:
                      bft topic add acme/orders --publish alice --read 'bob,*@globex' --retain-age 30d
                      bft topic add 'acme/logs/*' --publish '*@acme' --read ops --retain-bytes 1GB
                      bft topic add acme/jobs --publish alice --read bob --until-done mill
                      bft topic add acme/media --publish alice --read bob --until-done 'pictures=image/#,films=video/#'
                      bft topic add acme/rates --publish alice --read '*' --append-only --retain-age 10y
                      bft topic add acme/bids --publish '*' --read '*' --ordered

                    Only one entry applies to a topic: the one with its name, or else the longest prefix. What you leave out
                    is copied from the entry that applied before. Without one, the lists are empty and everything is kept.
                    --publish and --read replace a copied list, and --add-publish and --add-read extend it.
                    With --publish, you must also give --read, unless the copied readers are all publishers.
                    """,
            },
            new Subcommand("edit", "Change an entry. What you leave out stays as it is.",
                DirectoryRun.Changing(Edit, WordOf, SetsOrder))
            {
                Takes = [Name, .. Publishers.All, .. Readers.All, .. Retention, .. DirectoryRun.ToChange],
                Examples = "Examples:\n  bft topic edit acme/orders --add-read carol --retain-age none",
            },
            new Subcommand("list", "List the topics with their sizes, and then the entries that give them rights and retention.", ListAsync)
            {
                Takes = [.. StoredTopics.Choices, .. DirectoryRun.ToRead],
                Examples = $"Examples:\n  bft topic list\n  bft topic list inbox/ --all --json\n\n{StoredTopics.Explanation}",
            },
            new Subcommand("show", "Show the entry that applies to a topic.", ShowAsync)
            {
                Takes = [Name, .. DirectoryRun.ToRead],
                Examples = "Examples:\n  bft topic show acme/orders",
            },
            new Subcommand(
                "purge", "Delete all messages of a topic for ever. Its rights stay.", DirectoryRun.Changing(Purge, WordOf))
            {
                Takes = [Name, .. DirectoryRun.ToChange],
                Examples = """
                    Examples:
                      bft topic purge acme/orders
                      bft topic purge 'acme/test/*' --yes

                    Publishers and readers go on. Receipts and exports stay valid, and a faulty witness may keep a copy.
                    """,
            },
            new Subcommand("remove", "Remove an entry, and delete the messages of its topics for ever.",
                DirectoryRun.Changing(Remove, WordOf))
            {
                Takes = [Name, Keep, .. DirectoryRun.ToChange],
                Examples = """
                    Examples:
                      bft topic remove acme/orders

                    If a wider entry, such as "*", has other readers, the topic stays closed until `bft topic add`.
                    """,
            },
        };
        HelpWithExamples.Add(command, """
            Examples:
              bft topic list
              bft topic add acme/orders --publish alice --read bob
              bft topic show acme/orders

            A change needs an admin's key, as `bft client` does.
            """);
        return command;
    }

    private static string WordOf(Session session, DirectoryEdit edit) => session.Get(Name);

    private static void Add(Session session, DirectoryEdit edit)
    {
        (string name, DirectoryTopic? known) = (session.Get(Name), edit.FindTopic(session.Get(Name)));
        TopicRules rules = edit.Cluster.RulesOf(TopicOf(session));
        DirectoryTopic wider = rules.Entry ?? new DirectoryTopic(name, [], []);
        if (known is null)
        {
            RequireReaders(session, edit, wider, rules.Source);
        }

        bool isPromised = session.Get(AppendOnly) || edit.Cluster.RulesOf(TopicOf(session)).EnforcedPromise is not null;
        Set(session, edit, known ?? (isPromised ? wider.WithoutRetention() : wider) with { Name = name });
        if (known is null && !session.Has(UntilDone) && !BuiltInTopics.Includes(name))
        {
            edit.Consumers.SetConsumers(name, edit.Consumers.ConsumersOf(name), edit.Cluster.PolicyFor(TopicOf(session))?.UntilDone ?? []);
            edit.Consumers.SetSubjects(name, edit.Cluster.RulesOf(TopicOf(session)).Subjects);
        }

        CommandException.ThrowIf(
            known is not (null or { Publishers: [], Readers: [] }) && edit.Changes.Count > 0,
            $"the entry '{name}' exists already. `bft topic edit` changes it.", ExitCode.Invalid);
    }

    /// <summary>An admin that names a topic's publishers may take it for private, so it must not get other readers unasked.</summary>
    private static void RequireReaders(Session session, DirectoryEdit edit, DirectoryTopic wider, PolicySource source)
    {
        bool isPrivate = source == PolicySource.BuiltIn && !wider.Readers.Contains(EntryReader.AllClients, StringComparer.Ordinal);
        if (!session.Has(Publishers.Set) || session.Has(Readers.Set) || isPrivate)
        {
            return;
        }

        IEnumerable<string> copied = Readers.Apply(session, edit, wider.Readers).Intersect(wider.Readers, StringComparer.Ordinal);
        string[] others = [.. DirectoryNames.Beyond(copied, Publishers.Apply(session, edit, wider.Publishers))];
        CommandException.ThrowIf(
            others.Length > 0,
            $"'{session.Get(Name)}' would be readable by {EntryFields.List(others)}, as under the entry '{wider.Name}'. Name its "
            + $"readers with --read. To keep those, pass --read {ShellWord.Of(string.Join(',', wider.Readers))}.");
    }

    private static void Edit(Session session, DirectoryEdit edit)
    {
        string name = session.Get(Name);
        if (edit.FindTopic(name) is not { } entry)
        {
            throw new DirectoryException(edit.Draft.FindOrClosed(new EntryId(EntryKind.Topic, name)) is DirectoryTopic
                ? $"The entry '{name}' is closed, because its last change no longer counts. `bft topic add` opens it again."
                : $"{edit.Organisation.Name} has no entry '{name}'. `bft topic add` makes one.");
        }

        Set(session, edit, entry);
    }

    private static void Set(Session session, DirectoryEdit edit, DirectoryTopic before)
    {
        CommandException.ThrowIf(
            IsTurnedOff(session, AppendOnly) && edit.Cluster.RulesOf(new Topic(before.Name)).EnforcedPromise is not null,
            $"the topic '{before.Name}' is append-only, and nobody can take that promise back.", ExitCode.Invalid);
        CommandException.ThrowIf(
            IsTurnedOff(session, Ordered) && !session.Has(Orderers) && edit.Cluster.Directory.OrderOf(before.Name) is not null,
            $"the topic '{before.Name}' has an order. `--orderers none` ends it, and deletes its positions.", ExitCode.Invalid);

        DirectoryTopic after = before.WithRights(Publishers.Apply(session, edit, before.Publishers), Readers.Apply(session, edit, before.Readers)) with
        {
            RetainBytes = Bytes.Apply(session, before.RetainBytes),
            RetainAge = Age.Apply(session, before.RetainAge),
        };

        // A history that was as long as the messages' age, or would now be shorter, follows that age.
        TimeSpan? history = before.RetainHistoryAge is null || after is { RetainBytes: null, RetainAge: null } ? null
            : before.RetainHistoryAge == before.RetainAge || before.RetainHistoryAge < after.RetainAge ? after.RetainAge
            : before.RetainHistoryAge;
        edit.SetTopic(after with { RetainHistoryAge = History.Apply(session, history) });
        if (session.Has(UntilDone))
        {
            string[] names = [.. session.Get(UntilDone).SelectMany(text => text.Split(',', StringSplitOptions.TrimEntries))];
            CommandException.ThrowIf(names.Contains("", StringComparer.Ordinal), "--until-done takes names separated by commas, or none.");
            edit.KeepUntilDone(after.Name, names is ["none"] ? [] : names);
        }

        if (SetsOrder(session))
        {
            SetOrder(session, edit, after);
        }

        if (session.Get(AppendOnly))
        {
            edit.MakeAppendOnly(after.Name);
        }
        else if (after.RetainAge != before.RetainAge && edit.Cluster.PromiseOf(new Topic(after.Name)) is { Age: not null } promise)
        {
            edit.Note($"The topic stays append-only {TopicPromise.TermOf(promise)}. Add --append-only to promise the new age.");
        }
    }

    private static bool IsTurnedOff(Session session, Option<bool> flag) => session.Has(flag) && !session.Get(flag);

    private static bool SetsOrder(Session session) => session.Get(Ordered) || session.Has(Orderers);

    private static void SetOrder(Session session, DirectoryEdit edit, DirectoryTopic topic)
    {
        string[] names = [.. session.Get(Orderers).SelectMany(text => text.Split(',', StringSplitOptions.TrimEntries))];
        CommandException.ThrowIf(names.Contains("", StringComparer.Ordinal), "--orderers takes names separated by commas, or none.");
        if (names is ["none"])
        {
            CommandException.ThrowIf(session.Get(Ordered), "--ordered needs at least one orderer.");
            edit.EndOrder(topic.Name);
            return;
        }

        edit.SetOrderers(topic.Name, session.Has(Orderers) ? names : null);
        if (topic.RetainAge is null && (topic.RetainBytes is not null || edit.Consumers.ConsumersOf(topic.Name) is not []))
        {
            edit.Note($"The records of the order are kept for ever, unless you give '{topic.Name}' a --retain-age too.");
        }
    }

    private static void Purge(Session session, DirectoryEdit edit) => edit.PurgeTopic(session.Get(Name));

    private static void Remove(Session session, DirectoryEdit edit) => edit.RemoveTopic(session.Get(Name), session.Get(Keep));

    private static async Task ListAsync(Session session)
    {
        StoredTopics.Check(session);
        await using Connection connection = DirectoryRun.Open(session);
        ClusterFile cluster = await DirectoryRun.ReadAsync(session, connection, connection.Client.Directory.RefreshAsync);
        await StoredTopics.ShowAsync(session, connection);
        session.Answer("");
        string prefix = session.Get(StoredTopics.Prefix) ?? "";
        TextTable table = new("ENTRY", "PUBLISH", "READ", "KEEPS", "FROM");
        foreach ((DirectoryTopic topic, PolicySource source) in EntryFields.TopicsOf(cluster))
        {
            if (!topic.Name.StartsWith(prefix, StringComparison.Ordinal) && !TopicPatterns.Covers(topic.Name, prefix))
            {
                continue;
            }

            session.Event(EventOf(topic, source, cluster, new Topic(topic.Name)));
            table.Add(topic.Name, EntryFields.List(topic.Publishers), EntryFields.List(topic.Readers),
                EntryFields.RetentionOf(topic, cluster, new Topic(topic.Name)), EntryFields.NameOf(source));
        }

        table.Show(session, "There are no entries for topics.");
    }

    private static async Task ShowAsync(Session session)
    {
        await using Connection connection = DirectoryRun.Open(session);
        ClusterFile cluster = await DirectoryRun.ReadAsync(session, connection, connection.Client.Directory.RefreshAsync);
        Topic name = TopicOf(session);
        TopicRules rules = cluster.RulesOf(name);
        DirectoryTopic topic = rules.Entry
            ?? throw new DirectoryException($"No entry applies to the topic '{name}', so nobody may use it.");
        session.Event(EventOf(topic, rules.Source, cluster, name));
        session.Answer(TerminalText.Lines(
        [
            $"Entry: {topic.Name} ({EntryFields.NameOf(rules.Source)})", $"Owner: {cluster.Directory.OwnerOf(name)?.Name ?? "none"}",
            $"Publish: {EntryFields.List(topic.Publishers)}", $"Read: {EntryFields.List(topic.Readers)}",
            $"Keeps: {EntryFields.RetentionOf(topic, cluster, name)}",
        ]));
        if (cluster.Directory.OrderOf(name.Name) is { } order)
        {
            session.Answer($"Order: {order.OrderId}");
            session.Answer($"Orderers: {Orders.OrderCommand.NamesOf(cluster, order.Orderers)}");
        }

        await HoldView.ShowAsync(session, connection.Client, name);
        if (topic.Name != name.Name && !name.Name.EndsWith('*'))
        {
            await using Subscribing.MissingTopic missing = new(session, connection, name);
            await missing.WaitAsync();
        }
    }

    private static TopicEntryEvent EventOf(DirectoryTopic topic, PolicySource source, ClusterFile cluster, Topic name)
    {
        AppendOnlyPromise? promise = cluster.PromiseOf(name);
        return new TopicEntryEvent(
            Entry: EntryJson.Of(topic),
            Source: EntryFields.NameOf(source),
            AppendOnly: promise is not null,
            AppendOnlySeconds: (long?)promise?.Age?.TotalSeconds,
            UntilDone: cluster.PolicyFor(name)?.UntilDone ?? [],
            Subjects: cluster.RulesOf(name).Subjects.Select(one => one.ToString()),
            Order: cluster.OrderOf(name)?.ToString());
    }

    private static Topic TopicOf(Session session)
    {
        CommandException.ThrowIfAny(Topic.WhyIllegal(session.Get(Name)));
        return new Topic(session.Get(Name));
    }
}
