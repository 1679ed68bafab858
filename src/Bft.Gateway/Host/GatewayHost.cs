using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Gateway.Amqp;
using Bft.Gateway.Migrations;
using Bft.Messaging;
using Bft.ServiceDefaults;
using Bft.Storage;
using Microsoft.AspNetCore.Builder;

namespace Bft.Gateway;

/// <summary>Runs a gateway's process. It begins a new run after a restore, and as a standby whenever it takes over.</summary>
internal static class GatewayHost
{
    private static readonly TimeSpan QuietWait = TimeSpan.FromSeconds(2);

    /// <summary>Runs until the token is cancelled.</summary>
    /// <exception cref="GatewayReplacedException">A newer process has taken over.</exception>
    /// <exception cref="GatewayException">A port or the data directory is in use, or the state cannot be used.</exception>
    public static async Task RunAsync(BftClient client, GatewayOptions options, CancellationToken cancellationToken)
    {
        NodeLog LogTo(TextWriter output) => new(output, null, options.LogFormat, options.LogLevel) { Process = "gateway" };
        await using LogQueue lines = new(options.Log, (output, count) => LogTo(output).LogLinesDropped(count));
        using Monitoring monitoring = new(LogTo(lines));
        options.OnLogOpened?.Invoke(monitoring.Log);
        if (!await LearnNameAsync(client, options, monitoring, cancellationToken))
        {
            return;
        }

        RetentionCheck.Require(client, options);
        string folder = client.Cluster.FolderOf(client.Identity, key => Path.Combine(
            client.DataDirectory!, "gateway", $"{client.Cluster.Committee.Cluster.ToString()[..16]}-{key.ToString()[..16]}"));
        FileDisk.At(folder);
        using DirectoryLock directory = DirectoryLock.TryTake(folder)
            ?? throw new GatewayException($"another gateway is using {folder}. Each gateway needs its own key, and a standby its own --data.");
        if (!options.IsOnlyPublic)
        {
            RequireFreeAddresses(options);
            if (StateTopicRules.WhyUnusable(client, options.Limits) is { } problem)
            {
                throw new PolicyException(problem);
            }
        }

        long place = BinaryPrimitives.ReadInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(directory.Identity))) & long.MaxValue;
        await using MessageBus bus = client.CreateBus(
            new BusOptions { OnNotice = monitoring.OnNotice, Publishing = ReceiptRule.ForUsers(PublisherOptions.Default) });
        await RunAllAsync(new GatewayProcess(bus, options, monitoring, place), folder, cancellationToken);
        monitoring.ReportOmitted();
        monitoring.Log.Stopped();
    }

    public static GatewayException CannotListen(Exception error, string option) =>
        new($"{error.Message.TrimEnd('.')}. Choose another address with {option}.", error);

    private static async Task RunAllAsync(GatewayProcess process, string folder, CancellationToken cancellationToken)
    {
        GatewayOptions options = process.Options;
        Monitoring monitoring = process.Monitoring;
        GatewayRun run = new(process);
        monitoring.Meter.CreateObservableGauge(
            "bft_gateway_active", () => run.IsActive ? 1 : 0, description: "1 while this process serves, and 0 while it is a standby.");
        using TelemetryExport? telemetry = TelemetryExport.Start(
            "bft-gateway", null, monitoring.Meter, options.Metrics is not null, options.Collector, monitoring.Log.TelemetryFailed);
        await using WebApplication? metrics = await MetricsServer.StartAsync(options.Metrics, telemetry, () => run.Probe());
        await StateFileMove.RunAsync(process, folder, cancellationToken);
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await run.RunAsync(cancellationToken);
                return;
            }
            catch (RunEndedException ended) when (options.IsStandby || ended.IsRestore)
            {
                monitoring.Log.SteppedDown(ended.Message);
                monitoring.OnRunEnded();
                run = new GatewayRun(process);
            }
            catch (RunEndedException)
            {
                throw new GatewayReplacedException();
            }
        }
    }

    /// <summary>Answers the health checks if the wait is long, so that a supervisor does not take it for a hang.</summary>
    private static async Task<bool> LearnNameAsync(
        BftClient client, GatewayOptions options, Monitoring monitoring, CancellationToken cancellationToken)
    {
        Task<bool> learning = DirectoryWatch.LearnNameAsync(client, monitoring.Log, cancellationToken);
        await ((Task)learning).WaitAsync(QuietWait, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        using TelemetryExport? telemetry = learning.IsCompleted || options.Metrics is null
            ? null
            : TelemetryExport.Start("bft-gateway", null, monitoring.Meter, isScraped: true, null);
        await using WebApplication? metrics =
            await MetricsServer.StartAsync(options.Metrics, telemetry, () => new(true, false, "waiting for its key to be admitted"));
        return await learning;
    }

    /// <summary>A gateway listens only after it has stopped the older process, so it must know that it can.</summary>
    /// <remarks>The sockets do not stay open, because clients and probes take an open port for a gateway that serves.</remarks>
    private static void RequireFreeAddresses(GatewayOptions options)
    {
        (string Option, IPEndPoint? Address)[] all =
            [("--amqp", options.Amqp), ("--mqtt", options.Mqtt), ("--http", options.Http), ("--metrics", options.Metrics)];
        List<Socket> bound = [];
        try
        {
            foreach ((string option, IPEndPoint? address) in all.Where(one => one.Address is not null))
            {
                bound.Add(Listen(option, address!));
            }
        }
        finally
        {
            bound.ForEach(socket => socket.Dispose());
        }

        static Socket Listen(string option, IPEndPoint address)
        {
            try
            {
                return Sockets.Listen(address);
            }
            catch (IOException error)
            {
                throw option == "--metrics"
                    ? new MetricsAddressException(address, error.GetBaseException())
                    : CannotListen(error, option);
            }
        }
    }
}
