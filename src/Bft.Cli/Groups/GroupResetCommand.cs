using System.CommandLine;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Messaging;

namespace Bft.Cli.Groups;

/// <summary>`bft group reset`: says what a new start in a topic would repeat and skip, and then records it.</summary>
internal static class GroupResetCommand
{
    private static readonly Option<string> Topic = new("--topic") { HelpName = "TOPIC", Description = "The topic of the jobs.", Required = true };

    private static readonly Option<string> From = new("--from")
    {
        HelpName = $"{StartOptions.Earliest}|{StartOptions.Latest}|TIME|DATE",
        Description = "Continue at the oldest retained job, with new jobs only, or with the jobs that were stored within a time, "
            + "such as 1h, or since a date, such as 2026-12-24T18:00Z.",
        Required = true,
    };

    private static readonly Option<bool> DryRun = new("--dry-run") { Description = "Only say how many jobs would run again or be skipped." };

    private static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Do not ask. The command asks only on a terminal." };

    public static Command Create() => new Subcommand(
        "reset", "Choose where a group continues in a topic, so that it repeats or skips jobs.", GroupConnection.Running(RunAsync))
    {
        Takes = [GroupConnection.Group, Topic, From, DryRun, Yes, GroupConnection.Exact, .. GroupConnection.Client],
        Examples = """
            Examples:
              bft group reset mill --topic jobs --from earliest --dry-run
              bft group reset mill --topic jobs --from latest
              bft group reset mill --topic jobs --from 2h

            Every job before the new start counts as finished, and every job after it as new. Running members follow by
            themselves. Dead letters that were removed do not come back.
            """,
    };

    private static async Task RunAsync(Session session, GroupConnection group)
    {
        (string topic, string to) = (group.Connection.ReadableTopic(session.Get(Topic)).Name, session.Get(From));
        DateTimeOffset? time = to is StartOptions.Earliest or StartOptions.Latest ? null : TimeOf(to, session.Now);
        GroupReset reset = await group.ReadAsync(stop => time is { } since
            ? group.Admin.PlanResetToTimeAsync(topic, since, stop)
            : group.Admin.PlanResetAsync(topic, to is StartOptions.Latest ? StartFrom.Latest : StartFrom.Earliest, stop));
        string about = reset.IsExact ? "" : "about ";
        session.Answer($"The reset runs {about}{Counted.Jobs(reset.Repeated)} again and skips {about}{Counted.Jobs(reset.Skipped)}. "
            + $"The group then has {about}{Counted.Jobs(reset.Open)} to do.");
        if (reset is { Repeated: 0, Skipped: 0, Open: 0, IsProgressLost: false })
        {
            session.Note($"The reset changes no job. If you expected some, check the names '{group.Admin.Group}' and '{topic}'.");
        }

        if (reset.IsProgressLost)
        {
            session.Answer("Retention has deleted progress of the group, so more jobs may run again, and fewer may be skipped.");
        }

        if (!session.Get(DryRun))
        {
            bool isWanted = session.Get(Yes) || Console.IsInputRedirected || session.IsJson
                || await Prompt.AskAsync(session, $"Reset the group '{group.Admin.Group}' in topic '{topic}'? This cannot be undone.");
            CommandException.ThrowIf(!isWanted, "nothing was reset.");
            await group.ChangeAsync(async stop =>
            {
                await reset.ApplyAsync(stop);
                return reset;
            });
        }

        session.Say(session.Get(DryRun) ? "Nothing was changed." : $"✓ The group '{group.Admin.Group}' is reset in topic '{topic}'.");
        session.Event(new GroupResetEvent(
            Group: group.Admin.Group,
            Topic: topic,
            Applied: !session.Get(DryRun),
            Repeated: reset.Repeated,
            Skipped: reset.Skipped,
            Open: reset.Open,
            Estimated: !reset.IsExact,
            ProgressLost: reset.IsProgressLost));
    }

    private static DateTimeOffset TimeOf(string text, DateTimeOffset now) => text.Any(char.IsAsciiDigit)
        ? StartOptions.TimeOf(text, now, "--from")
        : throw new CommandException(ExitCode.Usage, $"--from takes earliest, latest, a time such as 1h, or a date, but got '{text}'.");
}
