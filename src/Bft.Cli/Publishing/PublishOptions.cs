using System.CommandLine;

namespace Bft.Cli.Publishing;

/// <summary>The options of `bft publish`.</summary>
internal static class PublishOptions
{
    public static Argument<string> Topic { get; } = new("TOPIC") { Description = "The topic to publish to." };

    public static Argument<string?> Text { get; } = new("TEXT")
    {
        Description = "The text of one message. It is the same as --message.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    public static Option<string?> Lines { get; } = new("--lines", "-l")
    {
        HelpName = "FILE|-",
        Description = "Publish each line of this file as a message, including its line feed. Use - for standard input.",
    };

    public static Option<string?> Encoding { get; } = new("--encoding")
    {
        HelpName = "NAME",
        Description = "Convert the text of --lines to UTF-8 from this encoding, such as utf-8, utf-16 or windows-1252. "
            + "'auto' recognises UTF-8, UTF-16 and UTF-32. 'bytes' publishes any input unchanged.",
    };

    public static Option<string?> Message { get; } = new("--message", "-m")
    {
        HelpName = "TEXT",
        Description = "Publish this text as one message.",
    };

    public static Option<string?> OneFile { get; } = new("--file", "-f")
    {
        HelpName = "FILE",
        Description = "Publish this file as one message.",
    };

    public static Option<string?> Receipt { get; } = new("--receipt", "-r")
    {
        HelpName = "FILE",
        Description = "Save receipts, which prove to `bft verify` that the messages were certified. The file is "
            + "about as large as the messages.",
    };

    public static Option<bool> Ordered { get; } = new("--ordered")
    {
        Description = "In an ordered topic, also wait until the messages have their positions, and show those. Receipts then prove them.",
    };

    public static Option<bool> Compress { get; } = new("--compress")
    {
        Description = "Compress batches with LZ4 when that saves space. Subscribers must support LZ4; Bft's own do.",
    };

    public static Option<bool> NoJournal { get; } = new("--no-journal")
    {
        Description = "Keep no journal, and continue the stream of a run that ended cleanly. Use it where the disk does "
            + "not outlive the run, as in a container.",
    };

    public static Option<TimeSpan?> Timeout { get; } = Options.Timeout(
        "Give up when nothing is certified for this long. Default: 60s, or 10s if no witness accepts a connection.");
}
