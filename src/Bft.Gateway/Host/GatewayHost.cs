using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Gateway.Migrations;
using Bft.Messaging;
using Bft.ServiceDefaults;
using Bft.Storage;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Gateway;

/// <summary>Runs a gateway's process. It begins a new run after a restore, and as a standby whenever it takes over.</summary>
internal sealed class GatewayHost
{
    private static readonly TimeSpan QuietWait = TimeSpan.FromSeconds(2);

    private readonly MessageBus _bus;
    private readonly GatewayOptions _options;
    private readonly Monitoring _monitoring;
    private readonly Access _access;
    private readonly long _place;
    private volatile GatewayRun? _run;
    private LastRun? _lastRun;

    private GatewayHost(MessageBus bus, GatewayOptions options, Monitoring monitoring, long place)
    {
        _bus = bus;
        _options = options;
        _monitoring = monitoring;
        _access = new Access(options, monitoring.Log);
        _place = place;
    }

    /// <summary>Runs until the token is cancelled.</summary>
    /// <exception cref="GatewayReplacedException">A newer process has taken over.</exception>
    /// <exception cref="GatewayException">A port or the data directory is in use, or the state cannot be used.</exception>
    public static async Task RunAsync(BftClient client, GatewayOptions options, CancellationToken cancellationToken)
    {
        NodeLog LogTo(TextWriter output) => new(output, null, options.LogFormat, options.LogLevel) { Process = "gateway" };
        await using LogQueue lines = new(options.Log, (output, count) => LogTo(output).LogLinesDropped(count));
        using Monitoring monitoring = new(LogTo(lines));
        options.OnLogOpened?.Invoke(monitoring.Log);
        if (options.Limits.BufferShare < 1)
        {
            monitoring.Log.MemoryLimitsLowered((int)(100 * options.Limits.BufferShare), Limits.UsualHeapBytes >> 20);
        }

        if (!await LearnNameAsync(client, options, monitoring, cancellationToken))
        {
            return;
        }

        foreach (ProtocolEntry protocol in Protocols.Of(options))
        {
            protocol.CheckSettings(client, options);
        }

        string folder = client.Cluster.Rules.Clients.FolderOf(client.Identity, key => Path.Combine(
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
        await new GatewayHost(bus, options, monitoring, place).RunAllAsync(folder, cancellationToken);
        monitoring.ReportOmitted();
        monitoring.Log.Stopped();
    }

    /// <summary>Answers the health checks if the wait is long, so that a supervisor does not take it for a hang.</summary>
    private static async Task<bool> LearnNameAsync(
        BftClient client, GatewayOptions options, Monitoring monitoring, CancellationToken cancellationToken)
    {
        Task<bool> learning = DirectoryWatch.LearnNameAsync(client, monitoring.Log, options.Time, cancellationToken);
        await ((Task)learning).WaitAsync(QuietWait, options.Time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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
            [.. Protocols.Of(options).Select(protocol => (protocol.Option, protocol.Address)).Reverse(), ("--metrics", options.Metrics)];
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
                    : GatewayException.CannotListen(error, option);
            }
        }
    }

    private async Task RunAllAsync(string folder, CancellationToken cancellationToken)
    {
        _monitoring.Meter.CreateObservableGauge(
            "bft_gateway_active", () => _run?.IsActive == true ? 1 : 0,
            description: "1 while this process serves, and 0 while it is a standby.");
        if (_access.CertificateExpiry is not null)
        {
            _monitoring.Meter.CreateObservableGauge(
                "bft_gateway_certificate_expiry_timestamp_seconds", () => _access.CertificateExpiry!.Value.ToUnixTimeSeconds(),
                description: "When its TLS certificate expires.");
        }

        using TelemetryExport? telemetry = TelemetryExport.Start(
            "bft-gateway", null, _monitoring.Meter, _options.Metrics is not null, _options.Collector, _monitoring.Log.TelemetryFailed);
        await using WebApplication? metrics = await MetricsServer.StartAsync(_options.Metrics, telemetry, Probe);
        await StateFileMove.RunAsync(_bus, _options, _monitoring, _place, folder, cancellationToken);
        while (!cancellationToken.IsCancellationRequested)
        {
            IOwnTopic ownTopic = OpenOwnTopic();
            try
            {
                await RunOnceAsync(ownTopic, cancellationToken);
                return;
            }
            catch (RunEndedException ended) when (_options.IsStandby || ended.IsRestore)
            {
                _lastRun = ownTopic.LeaveToNextRun();
                _monitoring.Log.SteppedDown(ended.Message);
                _monitoring.OnRunEnded();
                _run = null;
            }
            catch (RunEndedException)
            {
                throw new GatewayReplacedException();
            }
        }
    }

    private Probe Probe() => _run?.Probe() ?? new(true, false, _options.IsStandby ? "standby" : "restoring its state");

    private IOwnTopic OpenOwnTopic() => _options.IsOnlyPublic
        ? new NoOwnTopic(_monitoring.Log)
        : new StateTopic(_bus.Client, _monitoring, _options.Time, _place, _options.IsStandby, Interlocked.Exchange(ref _lastRun, null));

    private async Task RunOnceAsync(IOwnTopic ownTopic, CancellationToken cancellationToken)
    {
        await using (ownTopic)
        {
            if (!await ownTopic.TakeOverAsync(cancellationToken))
            {
                return;
            }

            _access.ReloadBeforeServing();
            _monitoring.OnUsed(); // A new run polls at the full rate at first.
            using RunLifetime lifetime = new(_options.Time, cancellationToken);
            await using ServiceProvider parts = RunParts.Build(_bus, _options, _monitoring, _access, ownTopic, lifetime);
            GatewayRun run = parts.GetRequiredService<GatewayRun>();
            try
            {
                run.Load();
                _run = run;
                await run.RunAsync();
            }
            finally
            {
                _access.Changed = () => { };
            }
        }
    }
}
