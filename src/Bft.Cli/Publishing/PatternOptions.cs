using System.CommandLine;
using Bft.Messaging;

namespace Bft.Cli.Publishing;

/// <summary>The options with which `bft publish` uses a messaging pattern.</summary>
internal static class PatternOptions
{
    public static Option<string[]> EncryptTo { get; } = new("--encrypt-to")
    {
        HelpName = "NAME",
        Description = "Encrypt for this client, which must have run `bft encryption-key`. You can repeat this option.",
    };

    public static Option<bool> Chunked { get; } = new("--chunked")
    {
        Description = "Publish --file or standard input as one large message, in parts. Readers get all of it or nothing.",
    };

    public static Option<bool> Delete { get; } = new("--remove") { Description = "Remove --key from what `bft subscribe --last-per-key` shows." };

    public static Option<string?> Group { get; } = new("--group", "-g")
    {
        HelpName = "NAME",
        Description = "The consumer group whose progress --capacity follows.",
    };

    public static Option<int?> Capacity { get; } = new("--capacity")
    {
        HelpName = "N",
        Description = "Wait while --group has not acknowledged this many of the messages.",
    };

    public static Option<TimeSpan?> Delay { get; } = Options.Time(
        "--delay", "Let `bft consume` and other work queues wait this long before they run each job. Subscribers get it at once.");

    public static Option[] All { get; } = [EncryptTo, Chunked, Delete, Group, Capacity, Delay, MessageOptions.TimeToLive];

    /// <summary>Returns why the options do not fit together, or null.</summary>
    public static string? ProblemIn(Session session) =>
        session.Has(Group) != session.Has(Capacity) ? "--group and --capacity need each other."
        : session.Get(Capacity) < 1 ? "--capacity must be at least 1."
        : session.Get(Delete) && string.IsNullOrEmpty(session.Get(MessageOptions.Key)) ? "--remove needs --key."
        : session.Get(Delay) >= session.Get(MessageOptions.TimeToLive) ? "--delay must be less than --ttl, or the job would expire before it is due."
        : Conflict(session, Delete, PublishOptions.Lines, PublishOptions.Message, PublishOptions.OneFile, Chunked, EncryptTo, Delay)
            ?? Conflict(session, Delete, MessageOptions.TimeToLive)
            ?? Conflict(session, Chunked, PublishOptions.Lines, PublishOptions.Message, PublishOptions.Compress, Group);

    /// <summary>Returns the id, the times and the recipients. They go into the envelope, which the bus writes.</summary>
    public static SendOptions SendOptionsOf(Session session) => new()
    {
        MsgId = MessageOptions.IdOf(session),
        DeliverAfter = session.Get(Delay),
        TimeToLive = session.Get(MessageOptions.TimeToLive),
        EncryptTo = session.Get(EncryptTo) is { Length: > 0 } recipients ? recipients : null,
    };

    private static string? Conflict(Session session, Option<bool> option, params Option[] others) =>
        session.Get(option) && Array.Find(others, session.Has) is { } other ? $"{option.Name} cannot be used with {other.Name}." : null;
}
