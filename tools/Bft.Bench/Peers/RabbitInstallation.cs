namespace Bft.Bench.Peers;

/// <summary>The files of one RabbitMQ, found through its command rabbitmq-server on the PATH.</summary>
/// <remarks>
/// That command itself is of no use, because a package's wrapper changes to the system's user or to a shared folder. A machine
/// can also have several RabbitMQs, and each needs the Erlang that was installed with it.
/// </remarks>
/// <param name="Commands">The folder on the PATH that has the command.</param>
/// <param name="Home">The folder that has sbin and plugins.</param>
/// <param name="Version">Its version.</param>
internal sealed record RabbitInstallation(string Commands, string Home, Version Version)
{
    public const string Advice = "Install it with `micromamba create -p DIR -c conda-forge rabbitmq-server=4.2`, "
        + "and add DIR/bin to the PATH.";

    /// <summary>The newest RabbitMQ on the PATH, or null if there is none of version 4 or later.</summary>
    public static RabbitInstallation? Found { get; } = Folders(Environment.GetEnvironmentVariable("PATH"))
        .Where(folder => File.Exists(Path.Combine(folder, "rabbitmq-server")))
        .SelectMany(Behind)
        .Where(one => one.Version.Major >= 4 && one.Epmd is not null)
        .MaxBy(one => one.Version);

    /// <summary>The PATH for its scripts, on which its own Erlang comes first.</summary>
    public string SearchPath => $"{Commands}{Path.PathSeparator}{Environment.GetEnvironmentVariable("PATH")}";

    public string Server => Path.Combine(Home, "sbin", "rabbitmq-server");

    public string Control => Path.Combine(Home, "sbin", "rabbitmqctl");

    /// <summary>Erlang's name service, or null if Erlang is missing.</summary>
    public string? Epmd => Folders(SearchPath).Select(folder => Path.Combine(folder, "epmd")).FirstOrDefault(File.Exists);

    private static string[] Folders(string? path) =>
        (path ?? "").Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Looks where RabbitMQ's own archive, conda-forge, and the packages for Linux put the files.</summary>
    private static IEnumerable<RabbitInstallation> Behind(string commands)
    {
        const string Plugin = "rabbit-";
        string prefix = Path.GetFullPath(Path.Combine(commands, ".."));
        string library = Path.Combine(prefix, "lib", "rabbitmq");
        string[] homes = [prefix, library, .. Subfolders(Path.Combine(library, "lib"), "rabbitmq_server-*")];
        foreach (string home in homes)
        {
            foreach (string plugin in Subfolders(Path.Combine(home, "plugins"), $"{Plugin}*"))
            {
                if (Version.TryParse(Path.GetFileName(plugin)[Plugin.Length..], out Version? version))
                {
                    yield return new RabbitInstallation(Path.GetFullPath(commands), home, version);
                }
            }
        }
    }

    private static string[] Subfolders(string folder, string pattern) =>
        Directory.Exists(folder) ? Directory.GetDirectories(folder, pattern) : [];
}
