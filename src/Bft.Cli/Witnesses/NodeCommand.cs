using System.CommandLine;
using System.Net;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Cli.Processes;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Membership;
using Microsoft.Extensions.Logging;

namespace Bft.Cli.Witnesses;

/// <summary>`bft node`: runs one witness until it is told to stop.</summary>
internal static class NodeCommand
{
    /// <summary>systemd sets it for a process that writes to its journal, which adds the time itself.</summary>
    private const string JournalVariable = "JOURNAL_STREAM";

    /// <summary>Enough for a line of the log to leave in one write.</summary>
    private const int LogBufferLength = 32 * 1024;

    private static readonly Option<int?> Index = new("--index")
    {
        HelpName = "I",
        Description = "Which witness to run: its position in cluster.yaml, from 0. Its keys and data are in "
            + "witness-I/ next to cluster.yaml. Not needed with --key.",
    };

    private static readonly Option<string?> Key = new("--key")
    {
        HelpName = "PATH",
        Description = "The witness's folder, with witness.key, tls.key and tls.pem, or the file witness.key in it. "
            + "The key determines which witness this is. Default: witness-I/ next to cluster.yaml.",
    };

    private static readonly Option<string?> Data = new("--data")
    {
        HelpName = "DIR",
        Description = "Data directory; created if it is missing. Default: data/ next to the key.",
    };

    private static readonly Option<bool> DataLost = new("--data-lost")
    {
        Description = "Start with an empty data directory after losing the old one. The witness acknowledges "
            + "nothing for two days, so that it cannot contradict what it signed before.",
    };

    private static readonly Option<string?> Listen = new("--listen")
    {
        HelpName = "IP:PORT",
        Description = "Address to listen on. Default: taken from the witness's address in cluster.yaml.",
    };

    private static readonly Option<int> Scrub = new("--scrub")
    {
        HelpName = "MIB",
        Description = "Rate, in MiB per second, at which stored records are read again to find disk damage. 0 turns "
            + "this off.",
        DefaultValueFactory = _ => 16,
    };

    private static readonly Option<string?> Tiering = new("--tiering")
    {
        HelpName = "FILE",
        Description = "Keep old history in the S3-compatible store that this YAML file names (bucket, prefix, endpoint, "
            + "localBytes). See docs/tiering.md. Default: keep everything on the local disk.",
    };

    private static readonly Option<bool> TieringOff = new("--tiering-off")
    {
        Description = "With --tiering: download all history from the store, then run without it.",
    };

    private static readonly Option<bool> ReloadOnChange = new("--reload-on-change")
    {
        Description = "Reload cluster.yaml and the TLS certificate within a few seconds of a change, without SIGHUP.",
    };

    internal static readonly Option<string?> Metrics = new("--metrics")
    {
        HelpName = "IP:PORT",
        Description = "Serve /metrics for Prometheus, /healthz and /readyz on this address, without TLS or authentication. "
            + "Default: off.",
    };

    internal static readonly Option<string?> Format = new("--log-format")
    {
        HelpName = "text|json",
        Description = "With json, each line of the log is an object with time, level, eventId and message. Default: text.",
    };

    internal static readonly Option<string?> Level = new("--log-level")
    {
        HelpName = "LEVEL",
        Description = "The lowest level that is logged: information, warning or error. Default: information.",
    };

    /// <summary>For those that start witnesses (the demo, tests): a witness without its starter would run for ever.</summary>
    internal static readonly Option<bool> StopWithInput = new("--stop-with-input") { Hidden = true };

    public static Command Create() => new Subcommand("node", "Run a witness.", RunAsync)
    {
        Takes =
        [
            Options.Cluster, Index, Key, HostOptions.KeyPermissions, Data, DataLost, Listen, HostOptions.Proxy, Metrics,
            HostOptions.Otlp, Format, Level, Scrub, Tiering, TieringOff, ReloadOnChange, StopWithInput,
        ],
        Examples = """
            Examples:
              bft node --cluster cluster/cluster.yaml --index 0
              bft node --cluster cluster.yaml --key my-witness
              bft node --cluster cluster.yaml --key /etc/bft/witness --data /var/lib/bft --listen 0.0.0.0:7400
              bft node --cluster cluster.yaml --key /run/secrets/bft --key-permissions relaxed --data /data
              bft node --cluster cluster.yaml --key my-witness --tiering tiering.yaml

            The witness logs to standard output, and prints a line containing "ready" once it accepts connections.
            If the log is blocked or its disk is full, the witness drops lines and keeps running.
            SIGHUP reloads cluster.yaml and the TLS certificate. SIGTERM, SIGQUIT or Ctrl-C stops the witness cleanly
            with exit code 0, and another signal a second later ends it at once.
            Failures use exit codes 30 to 37 (see bft --help).
            """,
    };

    private static async Task<ExitCode> RunAsync(Session session)
    {
        session.Interruption.RepeatWindow = TimeSpan.FromSeconds(1);
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        bool isJson = false;
        try
        {
            isJson = FormatOf(session) == LogFormat.Json;

            // A blocked write to Console.Out would block standard error too. The writer is not disposed, which could block.
            NodeOptions options = OptionsOf(session) with { Log = new StreamWriter(StandardOutput.Open(), bufferSize: LogBufferLength) };
            if (session.Get(StopWithInput))
            {
                _ = StopWithInputAsync(stop);
            }

            Sighup.StopIgnoring();
            await NodeHost.RunAsync(options, stop.Token);
            return ExitCode.Ok;
        }
        catch (Exception error)
        {
            // With --index, cluster.yaml is read here first. Its faults have a witness's exit codes all the same.
            (ExitCode code, string message) = Failures.Of(error is ClusterFileException or CryptoLibraryException ? NodeFailure.Of(error) : error);
            await FailureOutput.TryPrintAsync(isJson
                ? () => FailureOutput.WriteJson(Console.Error, (int)code, message)
                : () => session.Report(code, message));
            return code;
        }
    }

    /// <summary>All that the command line says, but where the log goes.</summary>
    internal static NodeOptions OptionsOf(Session session)
    {
        ClusterFolder folder = ClusterFolder.Of(session);
        string key = session.Get(Key) ?? KeyOf(folder, session.Get(Index));
        key = key.Length == 0 ? throw new CommandException(ExitCode.Usage, "--key is empty, but must be a path.")
            : Directory.Exists(key) ? Path.Combine(key, "witness.key") : key;
        string home = Path.GetDirectoryName(Path.GetFullPath(key))!;
        return new NodeOptions
        {
            ClusterFile = folder.ClusterFilePath,
            KeyFile = key,
            KeyPermissions = AsSetting(() => HostOptions.KeyPermissionsOf(session)),
            Proxy = AsSetting(() => HostOptions.ProxyOf(session)),
            OtlpEndpoint = AsSetting(() => HostOptions.CollectorOf(session)),
            LogFormat = FormatOf(session),
            LogLevel = LevelOf(session),
            TlsCertificateFile = CertificateIn(home),
            TlsKeyFile = Path.Combine(home, ClusterFolder.TlsKeyName),
            DataDirectory = session.Get(Data) ?? Path.Combine(home, ClusterFolder.DataName),
            IsDataLost = session.Get(DataLost),
            TieringFile = session.Get(Tiering),
            TurnsTieringOff = session.Get(TieringOff),
            ReloadsOnChange = session.Get(ReloadOnChange),
            Listen = session.Get(Listen) is { } listen ? EndPoint("--listen", listen) : null,
            Metrics = session.Get(Metrics) is { } metrics ? EndPoint("--metrics", metrics) : null,
            ScrubBytesPerSecond = session.Get(Scrub) is >= 0 and var rate
                ? rate * 1024L * 1024 : throw new CommandException(ExitCode.NodeSettings, "--scrub must not be negative."),
        };
    }

    /// <summary>A Kubernetes Secret of the type tls calls the certificate tls.crt.</summary>
    private static string CertificateIn(string folder)
    {
        (string usual, string other) = (Path.Combine(folder, ClusterFolder.TlsCertificateName), Path.Combine(folder, "tls.crt"));
        return !File.Exists(usual) && File.Exists(other) ? other : usual;
    }

    /// <summary>Gives an invalid option the exit code that tells systemd not to start the witness again.</summary>
    private static T AsSetting<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (CommandException invalid)
        {
            throw new CommandException(ExitCode.NodeSettings, invalid.Message);
        }
    }

    internal static LogFormat FormatOf(Session session) => session.Get(Format)?.ToLowerInvariant() switch
    {
        null or "text" => Environment.GetEnvironmentVariable(JournalVariable) is null ? LogFormat.DatedText : LogFormat.Text,
        "json" => LogFormat.Json,
        var other => throw new CommandException(ExitCode.NodeSettings, $"--log-format must be text or json, not '{other}'."),
    };

    internal static LogLevel LevelOf(Session session) => session.Get(Level)?.ToLowerInvariant() switch
    {
        null or "information" or "info" => LogLevel.Information,
        "warning" or "warn" => LogLevel.Warning,
        "error" => LogLevel.Error,
        var other => throw new CommandException(
            ExitCode.NodeSettings, $"--log-level must be information, warning or error, not '{other}'."),
    };

    private static string KeyOf(ClusterFolder folder, int? index)
    {
        if (index is not { } number)
        {
            throw new CommandException(ExitCode.NodeSettings, "no witness was given. Pass its folder with --key DIR, or --index I.");
        }

        // After a change of committee, the folder of a witness may be all that knows its index.
        ClusterFile cluster = ClusterFile.Load(folder.ClusterFilePath);
        return number is >= 0 and < CommitteeSize.Max && (cluster.EntryOf(new WitnessIndex(number)) is not null || File.Exists(folder.WitnessKey(number)))
            ? folder.WitnessKey(number)
            : throw new CommandException(ExitCode.NodeSettings, $"there is no witness {number}: {folder.ClusterFilePath} has witnesses {IndexesOf(cluster.Committee)}.");

        static string IndexesOf(Committee committee) => committee.Previous is null ? $"0 to {committee.Size.Count - 1}" : string.Join(", ", committee.Members);
    }

    internal static IPEndPoint EndPoint(string option, string text) =>
        IPEndPoint.TryParse(text, out IPEndPoint? endPoint) && endPoint.Port != 0
            ? endPoint
            : throw new CommandException(
                ExitCode.NodeSettings,
                $"{option}: '{text}' is not a valid address. Write IP:PORT, such as 0.0.0.0:7400 or [::]:7400.");

    internal static async Task StopWithInputAsync(CancellationTokenSource stop)
    {
        byte[] buffer = new byte[64];
        await using Stream input = StandardDescriptors.OpenInput();
        while (await input.ReadAsync(buffer) > 0)
        {
            // What is written there says nothing; that it is open does.
        }

        await stop.CancelAsync();
    }
}
