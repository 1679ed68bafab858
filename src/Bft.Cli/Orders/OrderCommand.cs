using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Directories;
using Bft.Cli.Help;
using Bft.Cli.Monitoring;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Cli.Orders;

/// <summary>`bft order`: runs an orderer, shows the state of ordered topics, and replaces their orderers.</summary>
internal static class OrderCommand
{
    private static readonly Argument<string> Name = new("TOPIC") { Description = "An ordered topic." };

    private static readonly Argument<string?> Shown = new("TOPIC")
    {
        Description = "An ordered topic. Default: all that this identity may use.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Argument<string[]> Owners = new("ORGANISATION")
    {
        Description = "The organisations that own the topics.",
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Approve without asking." };

    public static Command Create()
    {
        Command command = new("order", "Run an orderer, which gives a topic one order for all readers, or show and replace orderers.")
        {
            OrdererProcess.CreateCommand(),
            new Subcommand("accept", "Let your organisation's orderers order the topics of other organisations.", Deciding(isAccepted: true))
            {
                Takes = [Owners, .. DirectoryRun.ToChange],
                Examples = """
                    Examples:
                      bft order accept acme globex

                    This holds for all their topics that name your orderers. Your orderers' records count towards your own rates.
                    """,
            },
            new Subcommand("refuse", "Stop your organisation's orderers in all topics of other organisations.", Deciding(isAccepted: false))
            {
                Takes = [Owners, .. DirectoryRun.ToChange],
                Examples = """
                    Examples:
                      bft order refuse globex

                    An order that loses its quorum waits. The orderers keep their votes, and go on after `bft order accept`.
                    """,
            },
            new Subcommand("status", "Show a topic's orderers, their leader, and how many batches wait for a position.", ShowAsync)
            {
                Takes = [Shown, .. DirectoryRun.ToRead],
                Examples = """
                    Examples:
                      bft order status bids
                      bft order status --json

                    If batches are waiting, the command gives the orderers 6 s to make a cut. It exits with 12 if they do not.
                    """,
            },
            new Subcommand("approve", "Agree, with an orderer's key, to the orderers that a topic's owner asks for.", ApproveAsync)
            {
                Takes = [Name, Yes, .. DirectoryRun.ToRead],
                Examples = """
                    Examples:
                      bft order approve bids --identity orderer

                    The new orderers take over when a quorum of the present ones have approved. You cannot take that back.
                    """,
            },
            new Subcommand("finish", "Take away the rights of former orderers, once the new ones have taken over.", FinishAsync)
            {
                Takes = [Name, .. DirectoryRun.ToChange],
                Examples = "Examples:\n  bft order finish bids",
            },
        };
        HelpWithExamples.Add(command, """
            Examples:
              bft client add orderer                      each organisation adds a client for its orderer
              bft order run --identity orderer            and runs it
              bft order accept acme                       and lets it work for the owner, acme
              bft topic add bids --ordered                the owner makes a topic ordered
              bft subscribe bids --ordered                every reader gets the same order

            To replace orderers, start the new ones, and then:
              bft topic edit bids --orderers NAMES        the owner names all that are to order
              bft order approve bids --identity orderer   the other organisations agree
              bft order finish bids                       the owner ends the rights of the former ones
            """);
        return command;
    }

    public static string NamesOf(ClusterFile cluster, IEnumerable<PublicKey> keys) => string.Join(", ", keys.Select(cluster.LabelOf));

    private static Connection Open(Session session) => DirectoryRun.Open(session, prefersAdmin: false);

    private static Func<Session, Task> Deciding(bool isAccepted) => DirectoryRun.Changing((session, edit) =>
    {
        Action<string> decide = isAccepted ? edit.AcceptOrdersOf : edit.RefuseOrdersOf;
        foreach (string owner in session.Get(Owners))
        {
            decide(owner);
        }
    });

    private static Task<OrderStatus> StatusOfAsync(Session session, Connection connection, string topic)
    {
        string name = connection.Topic(topic).Name;
        return DirectoryRun.WaitOf(session, connection).AskAsync(stop => connection.Client.Orders.GetStatusAsync(name, stop));
    }

    private static async Task<ExitCode> ShowAsync(Session session)
    {
        await using Connection connection = Open(session);
        ClusterFile cluster = await DirectoryRun.ReadAsync(session, connection, connection.Client.Directory.RefreshAsync);
        string[] topics = session.Get(Shown) is { } named ? [named] : [.. cluster.Directory.Orders.Select(order => order.Name)
            .Where(name => cluster.MayRead(new(BuiltInTopics.Order + name), connection.Client.Identity))];
        if (topics is [])
        {
            session.Say("This identity may use no ordered topic. `bft topic add TOPIC --ordered` makes one.");
        }

        StatusConsensus witnesses = await DirectoryRun.ReadAsync(session, connection, stop => StatusConsensus.AskAsync(connection.Client, stop));
        bool isStalled = false;
        foreach (string topic in topics)
        {
            OrderStatus status = await StatusOfAsync(session, connection, topic);
            Show(session, connection.Cluster, topic, status, SharesOf(connection.Cluster, topic, witnesses));
            isStalled |= status.WhyStalled is not null;
        }

        return isStalled ? ExitCode.UnderQuorum : ExitCode.Ok;
    }

    /// <summary>Returns the shares in which a topic's records count, together with those of its owner's other orders.</summary>
    private static ShareUse[] SharesOf(ClusterFile cluster, string topic, StatusConsensus witnesses)
    {
        TopicRules records = cluster.RulesOf(new Topic(BuiltInTopics.Order + topic));
        string stored = records.EnforcedPromise is null ? ShareNames.Orders : ShareNames.AppendOnlyOrders;
        bool isHeld = cluster.RulesOf(new Topic(topic)).Consumers is not [];
        return [.. witnesses.Shares.Where(use => use.Owner == records.Owner?.Name
            && (use.Kind == stored || (isHeld && use.Kind == ShareNames.NeededOrders)))];
    }

    private static void Show(Session session, ClusterFile cluster, string topic, OrderStatus status, ShareUse[] shares)
    {
        session.Event(new OrderEvent(
            Topic: topic,
            Order: status.Id.ToString(),
            Leader: cluster.LabelOf(status.Leader),
            Term: status.Term,
            Quorum: status.Quorum,
            Cuts: status.Height,
            OrderedBatches: status.OrderedBatches,
            WaitingBatches: status.WaitingBatches,
            Stalled: status.WhyStalled is not null,
            Reason: status.WhyStalled,
            Orderers: status.Orderers.Select(orderer => new OrdererJson(
                Name: cluster.NameOf(orderer.Key),
                Key: orderer.Key.ToString(),
                Cuts: orderer.Height,
                LastRecord: orderer.LastRecord?.UtcDateTime.ToString("O"),
                Approved: orderer.HasApproved)),
            AbsentOrderers: status.AbsentOrderers.Select(one => new AbsentOrdererJson(cluster.LabelOf(one.Key), one.Value)),
            NextOrderers: status.NextOrderers.Select(cluster.LabelOf),
            Successors: status.Successors.Select(cluster.LabelOf),
            FormerOrderers: status.FormerOrderers.Select(cluster.LabelOf),
            Shares: shares.Select(ShareJson.Of)));
        session.Answer(TerminalText.Lines(
        [
            $"Topic: {topic}", $"Order: {status.Id}",
            $"Ordered: {Counted.Batches(status.OrderedBatches)} in {Counted.Of(status.Height, "cut", "cuts")}",
            $"Waiting: {(status.WaitingBatches is { } waiting ? Counted.Batches(waiting) : "unknown without the right to read the topic")}",
            $"Leader: {cluster.LabelOf(status.Leader)}, in term {status.Term}; a quorum is {status.Quorum} of {status.Orderers.Count}",
            .. shares.Select(use => $"Disk use: {ShareText.LineOf(use)}"),
        ]));
        TextTable table = new("ORDERER", "CUTS", "LAST RECORD");
        foreach (OrdererInfo orderer in status.Orderers)
        {
            string lastRecord = orderer.LastRecord is { } time ? $"{Amounts.Age(time, session.Now)} ago" : "none";
            table.Add(cluster.LabelOf(orderer.Key), Amounts.Number(orderer.Height), lastRecord);
        }

        table.Show(session, "");
        foreach (string absence in status.AbsentOrderers.Values.Where(one => status.WhyStalled?.Contains(one, StringComparison.Ordinal) != true))
        {
            session.Answer(absence);
        }

        if (ReplacementOf(cluster, topic, status) is { } replacement)
        {
            session.Answer(replacement);
        }

        foreach (string warning in shares.Select(ShareText.WarningOf).OfType<string>())
        {
            session.Answer(warning);
        }

        if (status.WhyStalled is { } reason)
        {
            session.Answer($"The order is stalled. {reason}");
        }
    }

    private static string? ReplacementOf(ClusterFile cluster, string topic, OrderStatus status)
    {
        if (status.NextOrderers is [])
        {
            if (cluster.Directory.OrderOf(topic) is { } entry && !ArePresent(entry.Orderers, status))
            {
                return $"The directory names other orderers, which cannot take over: {NamesOf(cluster, entry.Orderers)}. "
                    + "Keep the present ones running, and name them with `bft topic edit --orderers`.";
            }

            return status.FormerOrderers is [] ? null
                : $"The former orderers may stop: {NamesOf(cluster, status.FormerOrderers)}. `bft order finish {Screen.Quoted(topic)}` ends their rights.";
        }

        if (status.Successors is not [])
        {
            return $"The order is being handed over to {NamesOf(cluster, status.Successors)}. "
                + "They and the former orderers must run until they have made their first cut.";
        }

        PublicKey[] approvers = [.. status.Orderers.Where(one => one.HasApproved).Select(one => one.Key)];
        return $"The owner asks for the orderers {NamesOf(cluster, status.NextOrderers)}. That needs {status.Quorum} approvals, and has "
            + (approvers is [] ? "none." : $"{approvers.Length}: {NamesOf(cluster, approvers)}.");
    }

    private static bool ArePresent(IEnumerable<PublicKey> orderers, OrderStatus status) =>
        orderers.SequenceEqual(status.Orderers.Select(one => one.Key));

    private static async Task ApproveAsync(Session session)
    {
        await using Connection connection = Open(session);
        string topic = session.Get(Name);
        OrderStatus status = await StatusOfAsync(session, connection, topic);
        if (status.NextOrderers is [] || ArePresent(status.NextOrderers, status))
        {
            session.Say($"No change of the orderers of '{topic}' waits for an approval.");
            return;
        }

        string present = NamesOf(connection.Cluster, status.Orderers.Select(one => one.Key));
        string next = NamesOf(connection.Cluster, status.NextOrderers);
        CommandException.ThrowIf(
            status.Orderers.All(one => one.Key != connection.Client.Identity),
            $"{connection.IdentityName} does not order '{topic}'. Pass the key of one of these as --identity: {present}.", ExitCode.Invalid);
        foreach (string absence in status.NextOrderers.Select(status.AbsentOrderers.GetValueOrDefault).OfType<string>())
        {
            Session.Warn($"warning: {absence}");
        }

        CommandException.ThrowIf(
            !session.Get(Yes) && !await Prompt.AskAsync(session, $"'{topic}' is ordered by {present}. Hand it over to {next}?"),
            "nothing was approved. Answer yes, or pass --yes.");
        await DirectoryRun.ReadAsync(session, connection, async stop =>
        {
            await connection.Client.Orders.ApproveAsync(topic, status, stop);
            return true;
        });
        session.Event(new OrderersApprovedEvent(topic, status.NextOrderers.Select(connection.Cluster.LabelOf)));
        session.Say($"✓ Approved the orderers {next}. `bft order status {Screen.Quoted(topic)}` shows when they have taken over.");
    }

    private static async Task FinishAsync(Session session)
    {
        string topic = session.Get(Name);
        OrderStatus status;
        await using (Connection connection = DirectoryRun.Open(session))
        {
            status = await StatusOfAsync(session, connection, topic);
            CommandException.ThrowIf(
                status.NextOrderers is not [] || !AreNamed(connection.Cluster.Directory.OrderOf(topic)),
                $"the former orderers are still needed. {ReplacementOf(connection.Cluster, topic, status)}", ExitCode.UnderQuorum);
        }

        await DirectoryRun.Changing((_, edit) =>
        {
            CommandException.ThrowIf(
                !AreNamed(edit.Orders.FindOrder(topic)), "the topic's orderers were changed meanwhile. Run the command again.", ExitCode.Invalid);
            edit.DropFormerOrderers(topic);
        })(session);

        bool AreNamed(TopicOrder? entry) => entry is not null && ArePresent(entry.Orderers, status);
    }
}
