namespace Bft.Cli;

/// <summary>The commands that run witnesses, which need Linux.</summary>
internal static class LinuxOnlyCommands
{
    private const string NeedsLinux =
        "This command runs only on Linux, because witnesses do. Use a Linux machine, a container or WSL 2. "
        + "On this system you can use every command except node, dev, demo, bench and plan.";

    /// <summary>Says why a command cannot run on this system. Returns null if it can.</summary>
    public static string? WhyUnavailable(string command, bool isLinux) =>
        !isLinux && command is ("node" or "dev" or "demo" or "bench" or "plan") ? NeedsLinux : null;
}
