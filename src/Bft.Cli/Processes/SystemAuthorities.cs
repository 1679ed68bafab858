using System.CommandLine;
using System.CommandLine.Parsing;

namespace Bft.Cli.Processes;

/// <summary>Keeps short commands from loading the system's certificate authorities, which takes half of their time.</summary>
/// <remarks>Witnesses are known by their pins, but on Linux the runtime parses all authorities at the first handshake.</remarks>
internal static class SystemAuthorities
{
    /// <summary>These commands talk only to witnesses, and start no program that would inherit the variables.</summary>
    private static readonly string[] NotNeededBy =
        ["publish", "subscribe", "send", "request", "status", "topics", "export", "client", "topic", "group", "directory"];

    /// <summary>Call it before the first handshake, and before other threads read the environment.</summary>
    public static void HideIfUnused(ParseResult parse)
    {
        string? command = parse.RootCommandResult.Children.OfType<CommandResult>().FirstOrDefault()?.Command.Name;
        if (OperatingSystem.IsLinux() && NotNeededBy.Contains(command, StringComparer.Ordinal))
        {
            NativeEnvironment.Set("SSL_CERT_FILE", "/dev/null");
            NativeEnvironment.Set("SSL_CERT_DIR", "/dev/null");
        }
    }
}
