using System.CommandLine;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Subscribing;

/// <summary>The options of `bft subscribe`.</summary>
internal static class SubscribeOptions
{
    public static Argument<string> Topic { get; } = new("TOPIC") { Description = "The topic to read. There are no wildcards." };

    public static Option<string[]> Subject { get; } = new("--subject", "-s")
    {
        HelpName = "PATTERN",
        Description = "Read only messages with a matching subject. + matches one level and # the rest, as in "
            + "fx/+/usd or fx/#. You can repeat this option.",
    };

    public static Option<bool> UntilEnd { get; } = new("--until-end")
    {
        Description = "Exit with 0 after the messages that the topic has now, instead of waiting for more.",
    };

    public static Option<string?> Cursor { get; } = new("--cursor")
    {
        HelpName = "NAME",
        Description = "Save the read position under this name, next to the identity's key. The next run with the "
            + "same name resumes there and ignores --from, --tail and --since.",
    };

    public static Option<bool> AllowGaps { get; } = new("--allow-gaps")
    {
        Description = "Go on with a warning when retention or a restore has taken unread messages. Without it, a reader "
            + "with a saved position stops with exit code 10.",
    };

    public static Option<int?> Dedupe { get; } = DedupeOption();

    public static Option<bool> LastPerKey { get; } = new("--last-per-key")
    {
        Description = "Print only each publisher's last message for each key, and then the changes.",
    };

    public static Option<bool> Raw { get; } = new("--raw")
    {
        Description = "Write only the payloads, byte for byte, without separators. On a terminal, control "
            + "characters are escaped.",
    };

    public static Option<string?> Receipt { get; } = new("--receipt", "-r")
    {
        HelpName = "FILE",
        Description = "Add the messages' receipts to this file, for `bft verify`. Give each running reader a file of its own.",
    };

    public static Option<bool> RevealNeighbours { get; } = new("--reveal-neighbours")
    {
        Description = "Save a receipt even if it also holds messages that were not printed, because they share a chunk.",
    };

    public static Option<string?> Output { get; } = new("--out", "-o")
    {
        HelpName = "FILE",
        Description = "Write to this file instead of standard output. The file is replaced when the first message "
            + "arrives, or appended to with --cursor.",
    };

    /// <summary>Returns the patterns of --subject, or null if there are none.</summary>
    /// <exception cref="CommandException">A pattern is invalid.</exception>
    public static string[]? SubjectsOf(Session session)
    {
        if (session.Get(Subject) is not { Length: > 0 } patterns)
        {
            return null;
        }

        CommandException.ThrowIfAny(SubjectFilter.WhyIllegal(patterns));
        if (patterns.Select(Wildcards.NoteForSubject).FirstOrDefault(note => note is not null) is { } foreign)
        {
            session.Note(foreign);
        }

        return patterns;
    }

    private static Option<int?> DedupeOption()
    {
        Option<int?> dedupe = new("--dedupe")
        {
            HelpName = "N",
            Description = "Drop a message if one of its publisher's last N had the same --id and payload.",
        };
        Options.Demand(dedupe, value => value is null or (>= 1 and <= ReadOptions.DuplicateWindowMax), "--dedupe must be from 1 to 10,000,000.");
        return dedupe;
    }
}
