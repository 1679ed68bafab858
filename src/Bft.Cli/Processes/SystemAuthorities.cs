using System.CommandLine;
using System.CommandLine.Parsing;
using Bft.ServiceDefaults;

namespace Bft.Cli.Processes;

/// <summary>Keeps short commands from loading the system's certificate authorities, which takes half of their time.</summary>
/// <remarks>Witnesses are known by their pins, but on Linux the runtime parses all authorities at the first handshake.</remarks>
internal static class SystemAuthorities
{
    /// <summary>These talk only to witnesses and a collector, and start no program that would inherit the variables.</summary>
    private static readonly string[] NotNeededBy =
        ["publish", "subscribe", "send", "request", "status", "export", "client", "topic", "group", "directory"];

    /// <summary>The scheme does not matter, because a proxy or a redirection can add TLS to any address.</summary>
    private static bool HasCollector => TelemetryExport.SignalVariables.Append(TelemetryExport.EndpointVariable)
        .Any(name => !string.IsNullOrWhiteSpace(Environment.GetEnvironmentVariable(name)));

    /// <summary>Call it before the first handshake, and before other threads read the environment.</summary>
    public static void HideIfUnused(ParseResult parse)
    {
        string? command = parse.RootCommandResult.Children.OfType<CommandResult>().FirstOrDefault()?.Command.Name;
        if (OperatingSystem.IsLinux() && NotNeededBy.Contains(command, StringComparer.Ordinal) && !HasCollector)
        {
            NativeEnvironment.Set("SSL_CERT_FILE", "/dev/null");
            NativeEnvironment.Set("SSL_CERT_DIR", "/dev/null");
        }
    }
}
