using System.CommandLine;
using Bft.Protocol.Model;
using Bft.ServiceDefaults;
using Bft.Storage;

namespace Bft.Cli;

/// <summary>Options that adapt a command to its host: mounted keys, read-only folders and proxies.</summary>
internal static class HostOptions
{
    public const string KeyPermissionsVariable = "BFT_KEY_PERMISSIONS";
    public const string ProxyVariable = "BFT_PROXY";

    public static Option<string?> KeyPermissions { get; } = new("--key-permissions")
    {
        HelpName = "strict|relaxed",
        Description = "With relaxed, key files may be links and have any owner and mode, as Kubernetes Secrets and "
            + "systemd credentials do. Default: $BFT_KEY_PERMISSIONS, or strict.",
    };

    public static Option<string?> Proxy { get; } = new("--proxy")
    {
        HelpName = "URL",
        Description = "Connect to witnesses through this HTTP CONNECT proxy: http://[USER:PASSWORD@]HOST:PORT. "
            + "Default: $BFT_PROXY, or none. HTTPS_PROXY is ignored.",
    };

    public static Option<string?> Data { get; } = new("--data")
    {
        HelpName = "DIR",
        Description = "The directory for this client's journals, cursors and evidence. Default: the key's directory.",
    };

    public static Option<string?> Otlp { get; } = new("--otlp")
    {
        HelpName = "URL",
        Description = "Send metrics and spans to this OpenTelemetry collector. Default: $OTEL_EXPORTER_OTLP_ENDPOINT, or none.",
    };

    /// <summary>The options of a command that connects to the cluster as a client.</summary>
    public static Option[] OfClient { get; } = [Data, KeyPermissions, Proxy];

    /// <exception cref="CommandException">The value is neither strict nor relaxed.</exception>
    public static KeyPermissions KeyPermissionsOf(Session session)
    {
        (string? value, string source) = ValueOf(session, KeyPermissions, KeyPermissionsVariable);
        return value?.Trim().ToUpperInvariant() switch
        {
            null or "STRICT" => Storage.KeyPermissions.Strict,
            "RELAXED" => Storage.KeyPermissions.Relaxed,
            _ => throw new CommandException(
                ExitCode.Usage, $"{source} must be strict or relaxed, not '{PlainText.Escape(value)}'."),
        };
    }

    /// <summary>Returns the proxy, or null for none. An empty --proxy overrides the variable.</summary>
    /// <exception cref="CommandException">The value is not the address of an HTTP proxy.</exception>
    public static Uri? ProxyOf(Session session)
    {
        (string? value, string source) = ValueOf(session, Proxy, ProxyVariable);
        if (string.IsNullOrWhiteSpace(value))
        {
            return null;
        }

        // The value is not repeated in the error, because it may contain a password.
        string url = value.Contains("://", StringComparison.Ordinal) ? value : $"http://{value.Trim()}";
        return Uri.TryCreate(url, UriKind.Absolute, out Uri? proxy) && proxy is { Scheme: "http", PathAndQuery: "/" }
            ? proxy
            : throw new CommandException(
                ExitCode.Usage, $"{source} must have the form http://HOST:PORT or http://USER:PASSWORD@HOST:PORT.");
    }

    /// <summary>Returns the OpenTelemetry collector that the option or the standard variables name, or null.</summary>
    /// <exception cref="CommandException">The option is not an HTTP address. A variable that is none only gets a warning.</exception>
    public static Uri? CollectorOf(Session session)
    {
        (string? value, string source) = ValueOf(session, Otlp, TelemetryExport.EndpointVariable);
        bool hasOwnEndpoints = HasOwnEndpoints();
        if (string.IsNullOrWhiteSpace(value))
        {
            return hasOwnEndpoints && !session.Has(Otlp) ? TelemetryExport.OwnEndpointsOnly : null;
        }

        if (TelemetryExport.ParseEndpoint(value) is { } collector)
        {
            return collector;
        }

        string problem = $"{source} must have the form http://HOST:PORT or https://HOST:PORT.";
        Session.Warn(session.Has(Otlp) ? throw new CommandException(ExitCode.Usage, problem) : $"warning: {problem} No telemetry is sent{(hasOwnEndpoints ? " there" : "")}.");
        return hasOwnEndpoints ? TelemetryExport.OwnEndpointsOnly : null;
    }

    /// <exception cref="CommandException">The value cannot be a directory.</exception>
    public static string? DataOf(Session session) => (session.Get(Data) ?? (session.Has(Options.Identity) ? null : session.Context?.Data)) switch
    {
        "" => throw new CommandException(ExitCode.Usage, "--data needs the path of a directory."),
        { } path when File.Exists(path) => throw new CommandException(
            ExitCode.Usage, $"--data needs a directory, but '{PlainText.Escape(path)}' is a file."),
        var path => path,
    };

    /// <summary>Whether a variable names the endpoint of one signal. It warns of each that names none.</summary>
    private static bool HasOwnEndpoints()
    {
        bool hasAny = false;
        foreach (string variable in TelemetryExport.SignalVariables)
        {
            string? value = Environment.GetEnvironmentVariable(variable);
            if (TelemetryExport.ParseEndpoint(value) is not null)
            {
                hasAny = true;
            }
            else if (!string.IsNullOrWhiteSpace(value))
            {
                Session.Warn($"warning: {variable} is ignored, because it does not start with http:// or https://.");
            }
        }

        return hasAny;
    }

    private static (string? Value, string Source) ValueOf(Session session, Option<string?> option, string variable) =>
        session.Get(option) is { } given
            ? (given, option.Name)
            : (Environment.GetEnvironmentVariable(variable) is { Length: > 0 } set ? set : null, variable);
}
