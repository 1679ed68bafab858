using System.CommandLine;
using System.Net;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;

namespace Bft.Cli.Commands;

/// <summary>`bft node`: runs one witness until it is told to stop.</summary>
internal static class NodeCommand
{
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

    private static readonly Option<string?> Metrics = new("--metrics")
    {
        HelpName = "IP:PORT",
        Description = "Serve Prometheus metrics at /metrics on this address, without TLS or authentication. "
            + "Default: off.",
    };

    /// <summary>For those that start witnesses (the demo, tests): a witness without its starter would run for ever.</summary>
    private static readonly Option<bool> StopWithInput = new("--stop-with-input") { Hidden = true };

    public static Command Create(Interruption interruption)
    {
        Command command = new("node", "Run a witness.") { Options.Cluster, Index, Key, Data, DataLost, Listen, Metrics, Scrub, StopWithInput };
        HelpWithExamples.Add(command, """
            Examples:
              bft node --cluster cluster/cluster.yaml --index 0
              bft node --cluster cluster.yaml --key my-witness
              bft node --cluster cluster.yaml --key /etc/bft/witness --data /var/lib/bft --listen 0.0.0.0:7400

            The witness logs to standard output, and prints a line containing "ready" once it accepts connections.
            SIGHUP reloads cluster.yaml and the TLS certificate. SIGTERM or Ctrl-C stops it cleanly with exit code 0.
            Failures use exit codes 30 to 37 (see bft --help).
            """);
        Session.Bind(command, interruption, RunAsync);
        return command;
    }

    private static async Task<ExitCode> RunAsync(Session session)
    {
        using DatedLines log = new(Console.Out);
        NodeOptions options = OptionsOf(session) with { Log = log };
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        if (session.Get(StopWithInput))
        {
            _ = StopWithInputAsync(stop);
        }

        await NodeHost.RunAsync(options, stop.Token);
        return ExitCode.Ok;
    }

    /// <summary>All that the command line says, but where the log goes.</summary>
    internal static NodeOptions OptionsOf(Session session)
    {
        ClusterFolder folder = ClusterFolder.Of(session);
        string key = session.Get(Key) ?? KeyOf(folder, session.Get(Index));
        key = Directory.Exists(key) ? Path.Combine(key, "witness.key") : key;
        string home = Path.GetDirectoryName(Path.GetFullPath(key))!;
        return new NodeOptions
        {
            ClusterFile = folder.ClusterFilePath,
            KeyFile = key,
            TlsCertificateFile = Path.Combine(home, ClusterFolder.TlsCertificateName),
            TlsKeyFile = Path.Combine(home, ClusterFolder.TlsKeyName),
            DataDirectory = session.Get(Data) ?? Path.Combine(home, ClusterFolder.DataName),
            IsDataLost = session.Get(DataLost),
            Listen = session.Get(Listen) is { } listen ? EndPoint("--listen", listen) : null,
            Metrics = session.Get(Metrics) is { } metrics ? EndPoint("--metrics", metrics) : null,
            ScrubBytesPerSecond = session.Get(Scrub) is >= 0 and var rate
                ? rate * 1024L * 1024 : throw new CommandException(ExitCode.NodeSettings, "--scrub must not be negative."),
        };
    }

    private static string KeyOf(ClusterFolder folder, int? index)
    {
        if (index is not { } number)
        {
            throw new CommandException(ExitCode.NodeSettings, "no witness was given. Pass its folder with --key DIR, or --index I.");
        }

        int count = CountOf(folder);
        return number >= 0 && number < count
            ? folder.WitnessKey(number)
            : throw new CommandException(ExitCode.NodeSettings, $"there is no witness {number}: {folder.ClusterFilePath} has witnesses 0 to {count - 1}.");
    }

    /// <summary>With --index the file is read here first: what is wrong has the exit codes of a witness, as with --key.</summary>
    private static int CountOf(ClusterFolder folder)
    {
        try
        {
            return folder.Load().Witnesses.Count;
        }
        catch (ClusterFileException slip)
        {
            throw new CommandException(ExitCode.NodeSettings, slip.Message);
        }
        catch (CryptoLibraryException missing)
        {
            throw new CommandException(ExitCode.NodeCrypto, missing.Message);
        }
    }

    private static IPEndPoint EndPoint(string option, string text) =>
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
