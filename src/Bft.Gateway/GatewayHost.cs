using System.Net;
using System.Net.Sockets;
using Bft.Client;
using Bft.Configuration;
using Bft.Gateway.Amqp;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.ServiceDefaults;
using Bft.Storage;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Runs a gateway's process. That has one run, or with a standby one for each time that it takes over.</summary>
internal static class GatewayHost
{
    private static readonly TimeSpan QuietWait = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MoveRetryMax = TimeSpan.FromSeconds(10);

    /// <summary>Runs until the token is cancelled.</summary>
    /// <exception cref="GatewayReplacedException">A newer process has taken over.</exception>
    /// <exception cref="GatewayException">A port or the data directory is in use, or the state cannot be saved.</exception>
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
        StateMove move = new(folder, options.ReplacesState, monitoring.Log);
        bool isAllInTopic = options.IsStandby || move.IsMarked;
        if (options.Amqp is not null || isAllInTopic)
        {
            RequireFreeAddresses(options);
            RequireOwnTopic(client, options.Amqp is null ? "A gateway with a standby" : "AMQP", monitoring.Log);
        }

        if (isAllInTopic)
        {
            Topic own = StateTopic.TopicOf(client, BuiltInTopics.Gateway);
            move.Begin(own, StateTopic.BytesMaxOf(client.Cluster.PolicyFor(own)));
        }

        await using MessageBus bus = client.CreateBus(
            new BusOptions { OnNotice = monitoring.OnNotice, Publishing = ReceiptRule.ForUsers(PublisherOptions.Default) });
        await RunAllAsync(new GatewayProcess(bus, options, monitoring, folder), isAllInTopic ? move : null, cancellationToken);
        monitoring.ReportOmitted();
        monitoring.Log.Stopped();
    }

    public static GatewayException CannotListen(Exception error, string option) =>
        new($"{error.Message.TrimEnd('.')}. Choose another address with {option}.", error);

    private static async Task RunAllAsync(GatewayProcess process, StateMove? move, CancellationToken cancellationToken)
    {
        GatewayOptions options = process.Options;
        Monitoring monitoring = process.Monitoring;
        GatewayRun run = new(process, move);
        monitoring.Meter.CreateObservableGauge(
            "bft_gateway_active", () => run.IsActive ? 1 : 0, description: "1 while this process serves, and 0 while it is a standby.");
        using TelemetryExport? telemetry = TelemetryExport.Start(
            "bft-gateway", null, monitoring.Meter, options.Metrics is not null, options.Collector, monitoring.Log.TelemetryFailed);
        await using WebApplication? metrics = await MetricsServer.StartAsync(options.Metrics, telemetry, () => run.Probe());
        while (true)
        {
            try
            {
                await run.RunAsync(cancellationToken);
                return;
            }
            catch (RunEndedException) when (!options.IsStandby)
            {
                throw new GatewayReplacedException();
            }
            catch (RunEndedException)
            {
                monitoring.OnRunEnded();
                run = new GatewayRun(process, move);
                if (move!.IsDue)
                {
                    // Two processes that both have a state to move must not displace each other for ever.
                    await options.Time.PauseAsync(MoveRetryMax * Random.Shared.NextDouble(), cancellationToken);
                }
            }
        }
    }

    private static void RequireOwnTopic(BftClient client, string feature, ILogger log)
    {
        if (StateTopicRules.WhyUnusable(client, feature) is { } problem)
        {
            throw new PolicyException(problem);
        }

        Topic topic = StateTopic.TopicOf(client, BuiltInTopics.Gateway);
        if (StateTopicRules.WhyAtRisk(client.Cluster.PolicyFor(topic)!) is { } risk)
        {
            log.StateTopicAtRisk(topic.Name, risk);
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

    /// <summary>A standby listens only after it has stopped the older process, so it must know that it can.</summary>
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
