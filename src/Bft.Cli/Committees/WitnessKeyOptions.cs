using System.CommandLine;
using Bft.Cli.Clusters;

namespace Bft.Cli.Committees;

/// <summary>The options with which an operator names its own witness, as for `bft node`.</summary>
internal static class WitnessKeyOptions
{
    public static Option<string?> Key { get; } = new("--key")
    {
        HelpName = "PATH",
        Description = "Your witness's folder, or the file witness.key in it.",
    };

    public static Option<int?> Index { get; } = new("--index")
    {
        HelpName = "I",
        Description = "Instead of --key: use the folder witness-I/ next to cluster.yaml.",
    };

    /// <summary>Returns the path of witness.key, or null if neither option is given.</summary>
    public static string? FileOf(Session session) => (session.Get(Key), session.Get(Index)) switch
    {
        (null, null) => null,
        (null, int index) => ClusterFolder.Of(session).WitnessKey(index),
        ("", _) => throw new CommandException(ExitCode.Usage, "--key is empty, but must be a path."),
        (string path, null) => Directory.Exists(path) ? Path.Combine(path, ClusterFolder.WitnessKeyName) : path,
        _ => throw new CommandException(ExitCode.Usage, "use only one of --key and --index."),
    };

    public static string RequiredFileOf(Session session) =>
        FileOf(session) ?? throw new CommandException(ExitCode.Usage, "no witness was given. Pass your witness's folder with --key DIR, or --index I.");
}
