using System.CommandLine;
using Bft.Cli.Help;
using Bft.Cli.Messaging;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Messaging;

namespace Bft.Cli.Groups;

/// <summary>`bft dead`: lists, shows, retries and drops the dead letters of a group.</summary>
internal static class DeadCommand
{
    private const string Examples = """
        Examples:
          bft dead list mill
          bft dead show mill 3fa9c1
          bft dead retry mill 3fa9c1 07be52
          bft dead retry mill --all
          bft dead remove mill --all --topic jobs

        A retried job goes to this group alone, under its original sender, with all its deliveries ahead of it. Its topic
        must still retain it. A letter stays until it is removed or its retry has ended. It then leaves the list, but
        `bft subscribe dead/GROUP` shows it until it is 90 days old. Only the readers of a job's topic get its letter.
        To retry and to remove, this identity must be allowed to publish to group/GROUP.
        """;

    private const string IdText = "An id from `bft dead list`, or at least its first four digits.";

    private static readonly Argument<string> Id = new("ID") { Description = IdText };

    private static readonly Argument<string[]> Ids = new("ID") { Description = IdText, Arity = ArgumentArity.ZeroOrMore };

    private static readonly Option<bool> All = new("--all") { Description = "Take all the group's dead letters." };

    private static readonly Option<string?> Topic = new("--topic") { HelpName = "TOPIC", Description = "Take only the dead letters of this topic's jobs." };

    private static readonly Option<bool> Raw = new("--raw") { Description = "Write only the job's payload, as it is." };

    public static Command Create()
    {
        Symbol[] common = [GroupConnection.DeadLetters, .. GroupConnection.Client];
        Command command = new("dead", "List, show, retry or remove the jobs that a consumer group has given up.")
        {
            new Subcommand("list", "List a group's dead letters with their reasons.", Running(ListAsync))
            {
                Takes = [GroupConnection.Group, Topic, .. common],
            },
            new Subcommand("show", "Show a dead letter with its job.", Running(ShowAsync)) { Takes = [GroupConnection.Group, Id, Raw, .. common] },
            new Subcommand("retry", "Give the jobs of dead letters to the group again.", Running(RetryAsync))
            {
                Takes = [GroupConnection.Group, Ids, All, Topic, .. common],
            },
            new Subcommand("remove", "Take dead letters off the list for good.", Running(DropAsync))
            {
                Takes = [GroupConnection.Group, Ids, All, Topic, .. common],
            },
        };
        Array.ForEach([command, .. command.Subcommands], one => HelpWithExamples.Add(one, Examples));
        return command;
    }

    private static Func<Session, Task> Running(Func<Session, GroupConnection, Task> run) => GroupConnection.Running((session, group) =>
    {
        _ = session.Get(Topic) is { } topic ? group.Connection.Topic(topic) : default;
        return run(session, group);
    });

    private static async Task ListAsync(Session session, GroupConnection group)
    {
        DeadLetterList list = await group.ReadAsync(stop => group.Admin.ListDeadLettersAsync(session.Get(Topic), stop));
        DeadLetterView.ShowList(session, group.Admin.Group, list.Letters);
        if (list.Foreign > 0)
        {
            session.Note($"Messages that are no dead letters of this group are left out ({list.Foreign:N0}).");
        }

        foreach (string warning in DeadLetterView.WarningsOf(list))
        {
            Session.Warn(warning);
        }
    }

    private static async Task ShowAsync(Session session, GroupConnection group)
    {
        MessageFormat format = MessagePrinter.FormatOf(session, session.Get(Raw));
        DeadLetterDetails details = await group.ReadAsync(stop => group.Admin.GetDeadLetterAsync(session.Get(Id), stop));
        if (format != MessageFormat.Raw)
        {
            DeadLetterView.ShowDetails(session, group.Admin.Group, details);
            return;
        }

        using MessagePrinter printer = new(format, isDurable: false);
        printer.Print("job", details.Job is { Error: null } job
            ? job
            : throw new CommandException(ExitCode.Invalid, $"the job's payload cannot be written. {DeadLetterView.WhyNoPayload(details)}"));
    }

    private static async Task RetryAsync(Session session, GroupConnection group)
    {
        string[]? ids = IdsOf(session);
        DeadLetterResult result = await group.ChangeAsync(stop => ids is null
            ? group.Admin.RetryAllDeadLettersAsync(session.Get(Topic), stop)
            : group.Admin.RetryDeadLettersAsync(ids, stop));
        Report(session, group.Admin.Group, "retried", result);
        foreach (IGrouping<string, DeadLetter> same in result.Refused.GroupBy(one => one.Reason, one => one.Letter, StringComparer.Ordinal))
        {
            string more = same.Count() > 8 ? $" and {Amounts.Number(same.Count() - 8)} more" : "";
            Session.Warn($"Not retried: {string.Join(", ", same.Take(8).Select(letter => letter.Id))}{more}. {same.Key}");
        }

        ThrowIfAnyStay(result);
        CommandException.ThrowIfAny(result.Refused.Count > 0 ? $"{Counted.DeadLetters(result.Refused.Count)} could not be retried." : null, ExitCode.Invalid);
    }

    private static async Task DropAsync(Session session, GroupConnection group)
    {
        string[]? ids = IdsOf(session);
        DeadLetterResult result = await group.ChangeAsync(stop => ids is null
            ? group.Admin.DropAllDeadLettersAsync(session.Get(Topic), stop)
            : group.Admin.DropDeadLettersAsync(ids, stop));
        Report(session, group.Admin.Group, "dropped", result);
        ThrowIfAnyStay(result);
    }

    private static void ThrowIfAnyStay(DeadLetterResult result)
    {
        CommandException.ThrowIf(result.HasMore, "there are more dead letters than one command handles. Run it again.", ExitCode.Invalid);
        CommandException.ThrowIf(
            result.HasWithheld,
            "some dead letters stay, because this identity may not read their jobs. Use --topic or another identity, which for a "
            + "purged job is that of its worker. `bft topic purge` of the letters' topic deletes those that nobody can read.",
            ExitCode.Invalid);
    }

    /// <summary>Returns null for --all.</summary>
    private static string[]? IdsOf(Session session)
    {
        CommandException.ThrowIf(session.Has(Ids) == session.Get(All), "give either the ids of dead letters or --all. `bft dead list` shows the ids.");
        CommandException.ThrowIf(session.Has(Ids) && session.Has(Topic), "--topic needs --all.");
        return session.Get(All) ? null : session.Get(Ids);
    }

    private static void Report(Session session, string group, string outcome, DeadLetterResult result)
    {
        foreach (DeadLetter letter in result.Handled)
        {
            session.Event(new DeadLetterHandledEvent(outcome, DeadLetterNameJson.Of(group, letter)));
        }

        if (result.Handled.Count > 0)
        {
            session.Say($"✓ {Counted.DeadLetters(result.Handled.Count)} of the group '{group}' {(result.Handled.Count == 1 ? "is" : "are")} {outcome}.");
        }
        else if (result.Refused.Count == 0 && !result.HasWithheld)
        {
            session.Say($"The group '{group}' has no such dead letters.");
        }
    }
}
