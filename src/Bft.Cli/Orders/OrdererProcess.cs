using System.CommandLine;
using System.Diagnostics.Metrics;
using System.Runtime.InteropServices;
using Bft.Cli.Clusters;
using Bft.Cli.Gateways;
using Bft.Cli.Output;
using Bft.Cli.Witnesses;
using Bft.Client;
using Bft.Node;
using Bft.ServiceDefaults;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;

namespace Bft.Cli.Orders;

/// <summary>`bft order run`: an orderer with its log and its metrics.</summary>
internal static class OrdererProcess
{
    internal static readonly EventId Notice = new(900, "OrdererNotice");

    private static readonly Option<string?> Pause = new("--pause")
    {
        HelpName = "TIME",
        Description = "While this orderer leads and messages keep coming, make a cut at most this often, from 0 to 1s. Longer "
            + "pauses save disk space at the witnesses. Default: 100ms.",
    };

    public static Command CreateCommand() => new Subcommand("run", "Order the topics that name this identity as an orderer.", RunAsync)
    {
        Takes =
        [
            Options.Cluster, Options.Identity, Pause, NodeCommand.Metrics, HostOptions.Otlp, NodeCommand.Format, NodeCommand.Level,
            NodeCommand.StopWithInput, .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft order run --identity witness/orderer
              bft order run --identity /etc/bft/orderer/identity.key --data /var/lib/bft-orderer --metrics 127.0.0.1:9465

            The orderer finds its topics in the directory, and needs no port. It keeps its votes beside its key, or in --data.
            Never restore that folder from a backup, and never run one key twice. The orderer of `bft witness init` works for all
            organisations. Another works for its own, and for those that its admin names with `bft order accept`.
            """,
    };

    private static async Task RunAsync(Session session)
    {
        TimeSpan? pause = session.Get(Pause) is { } text ? Configuration.Quantity.Duration(text) : OrdererService.DefaultPause;
        CommandException.ThrowIf(!(pause >= TimeSpan.Zero && pause <= TimeSpan.FromSeconds(1)), "--pause takes a time from 0 to 1s, such as 200ms.");
        LogFormat format = session.IsJson ? LogFormat.Json : NodeCommand.FormatOf(session);
        LogLevel lowest = NodeCommand.LevelOf(session);

        // Operators send SIGHUP for a reload, and the client follows cluster.yaml by itself.
        using PosixSignalRegistration? hangUp =
            OperatingSystem.IsWindows() ? null : PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal => signal.Cancel = true);
        await using Connection connection = Connection.Open(session, exportsTelemetry: false);
        CommandException.ThrowIf(
            !connection.Cluster.Directory.IsUsed, "an order needs a cluster with organisations. See docs/directory.md.", ExitCode.Invalid);
        await using LogQueue lines = new(
            new StreamWriter(StandardOutput.Open()), (output, count) => Write(output, LogLevel.Warning, $"Dropped {count} lines of this log."));
        connection.Watch.Log = (level, line) => Write(lines, level, line);
        OrdererService service = new(connection.Client) { Pause = pause!.Value };
        using Meter meter = MeterOf(service);
        System.Net.IPEndPoint? address = GatewayCommand.AddressOf(session, NodeCommand.Metrics);
        using TelemetryExport? telemetry = TelemetryExport.Start(
            "bft-orderer", null, meter, address is not null, HostOptions.CollectorOf(session), problem => Write(lines, LogLevel.Warning, problem));
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        if (session.Get(NodeCommand.StopWithInput))
        {
            _ = NodeCommand.StopWithInputAsync(stop);
        }

        try
        {
            await using WebApplication? server = await MetricsServer.StartAsync(
                address, telemetry, () => new Probe(IsAlive: true, service.IsReady, service.IsReady ? "ready" : "starting"));
            await service.RunAsync(stop.Token);
        }
        catch (Exception error) when (error is MetricsAddressException or OrdererInUseException)
        {
            throw new CommandException(ExitCode.Machine, error.Message);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            Write(lines, LogLevel.Information, "stopped.");
        }

        void Write(TextWriter output, LogLevel level, string line) =>
            new NodeLog(output, null, format, lowest) { Process = "orderer" }.Log(level, Notice, line, null, static (said, _) => said);
    }

    /// <summary>The endpoint has no authentication, so the figures are totals without a topic's name.</summary>
    private static Meter MeterOf(OrdererService service)
    {
        Meter meter = new("Bft.Orderer");
        Gauge("bft_order_topics", "The topics that this orderer takes part in.", all => all.Count);
        Gauge("bft_order_leading", "The topics in which it is the leader.", all => all.Count(one => one.IsLeader));
        Gauge("bft_order_waiting_batches", "The certified batches that have no position yet.", all => all.Sum(one => one.WaitingBatches));
        Gauge("bft_order_lag_seconds", "How long the oldest of them has waited.", all => all.Max(one => (double?)one.Lag.TotalSeconds) ?? 0);
        Gauge("bft_order_cuts", "The final cuts of those topics.", all => all.Sum(one => one.Height));
        Gauge("bft_order_terms", "The changes of leader among their present orderers.", all => all.Sum(one => one.Term));
        meter.CreateObservableCounter(
            "bft_order_ignored_records_total", () => service.IgnoredRecords, description: "Malformed or forged records of orderers.");
        return meter;

        void Gauge(string name, string description, Func<IReadOnlyList<OrdererFigures>, double> read) =>
            meter.CreateObservableGauge(name, () => read(service.Measure()), description: description);
    }
}
