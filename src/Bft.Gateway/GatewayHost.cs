using System.Net;
using System.Net.Sockets;
using Bft.Client;
using Bft.Gateway.Amqp;
using Bft.Messaging;
using Bft.ServiceDefaults;
using Bft.Storage;
using Microsoft.AspNetCore.Builder;

namespace Bft.Gateway;

/// <summary>Starts a gateway's parts, and stops them in order.</summary>
internal static class GatewayHost
{
    private static readonly TimeSpan StopWait = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan QuietWait = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan TidyInterval = TimeSpan.FromSeconds(10);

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

        string folder = client.Cluster.FolderOf(client.Identity, key => Path.Combine(
            client.DataDirectory!, "gateway", $"{client.Cluster.Committee.Cluster.ToString()[..16]}-{key.ToString()[..16]}"));
        FileDisk.At(folder);
        using DirectoryLock directory = DirectoryLock.TryTake(folder)
            ?? throw new GatewayException($"another gateway is using {folder}. Each gateway needs its own key.");
        if (options.Amqp is not null)
        {
            RequireFreeAddresses(options);
        }

        CancellationToken restored = client.NextRestore;
        await using MessageBus bus = client.CreateBus(new BusOptions { OnNotice = monitoring.OnNotice });
        using CancellationTokenSource stopping = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using CancellationTokenSource stopped = new(), saved = new();
        using Hub hub = new(bus, options, monitoring, folder) { Stopping = stopping.Token, Stopped = stopped.Token };
        (Broker broker, HttpApi api) = Load(hub);
        using Proofs proofs = api.Proofs;
        AmqpBroker? amqp = options.Amqp is null ? null : new AmqpBroker(hub);
        Task saving = hub.Run(() => hub.State.RunAsync(saved.Token));
        Task[] loops =
        [
            hub.Run(broker.RunAsync), hub.Run(new TopicWatch(hub).RunAsync), hub.Run(() => SettingsWatch.RunAsync(hub)),
            hub.Run(() => TidyAsync(hub, broker, api)), hub.Run(hub.Directory.RunAsync),
            hub.Run(() => FailOnRestoreAsync(restored, hub.Stopping)),
            amqp is null ? hub.Run(() => hub.Holds.RunAsync(null)) : hub.Run(amqp.RunAsync),
        ];
        try
        {
            await ServeAsync(hub, broker, api, amqp, stopping);
        }
        finally
        {
            await stopping.CancelAsync();
            await Task.WhenAll(loops);
            await stopped.CancelAsync();
            await Task.WhenAll(hub.Publishers.DisposeAsync().AsTask(), hub.Topics.WhenStoppedAsync(), api.Queues.CloseAsync());
            await broker.SaveUnfinishedAsync(StopWait);
            await saved.CancelAsync();
            await saving;
        }

        await (hub.Failed.IsCompleted ? hub.Failed : Task.CompletedTask);
        monitoring.ReportOmitted();
        monitoring.Log.Stopped();
    }

    /// <summary>B5: the queues in memory are ahead of the restored cluster, and only a new start reads its state.</summary>
    private static async Task FailOnRestoreAsync(CancellationToken restored, CancellationToken stopping)
    {
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(restored, stopping);
        await Task.Delay(Timeout.Infinite, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (restored.IsCancellationRequested)
        {
            throw new GatewayException(StateTopic.Restored);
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

    private static GatewayException CannotListen(Exception error, string option) =>
        new($"{error.Message.TrimEnd('.')}. Choose another address with {option}.", error);

    private static (Broker Broker, HttpApi Api) Load(Hub hub)
    {
        using (hub.State.Enter())
        {
            hub.State.Open();
            hub.Retained.Load();
            hub.Topics.Load();
            hub.Unfinished.Load();
            Broker broker = new(hub);
            HttpApi api = new(hub, (input, output, address) => MqttConnection.ServeAsync(broker, new(input, output, address)));
            hub.OnTopicsChanged += api.Queues.CloseBarred;
            hub.Directory.Apply();
            hub.Topics.Start();
            return (broker, api);
        }
    }

    private static async Task ServeAsync(Hub hub, Broker broker, HttpApi api, AmqpBroker? amqp, CancellationTokenSource stopping)
    {
        GatewayOptions options = hub.Options;
        Readiness readiness = hub.Readiness;
        using TelemetryExport? telemetry = TelemetryExport.Start(
            "bft-gateway", null, hub.Monitoring.Meter, options.Metrics is not null, options.Collector,
            hub.Monitoring.Log.TelemetryFailed);
        await using WebApplication? metrics = await MetricsServer.StartAsync(options.Metrics, telemetry, readiness.Probe);
        Task watching = hub.Run(readiness.RunAsync);
        await Task.WhenAll(options.NamedTopics.Where(hub.Writer.MayPublish).Take(hub.CallsForTopics)
            .Select(topic => hub.Publishers.OpenAsync(topic, CancellationToken.None))).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAny(readiness.WhenStartedAsync(), hub.Failed);
        if (hub.Stopping.IsCancellationRequested || hub.Failed.IsCompleted)
        {
            return;
        }

        (int mqttMax, int httpMax, int amqpMax) = ConnectionBudget.Of(hub, SystemLimits.Read());
        await using WebApplication? http = options.Http is null ? null : HttpServer.Build(hub, api, options.Http, httpMax);
        using ClientListener? mqtt = await ListenAsync(http, () => options.Mqtt is null
            ? null
            : new(hub, "MQTT", options.Mqtt, mqttMax, transport => MqttConnection.ServeAsync(broker, transport)));
        using ClientListener? forAmqp = await ListenAsync(null, () => amqp is null
            ? null
            : new(hub, "AMQP", options.Amqp!, amqpMax, transport => AmqpConnection.ServeAsync(amqp, transport)));
        Task accepting = Task.WhenAll(new[] { mqtt, forAmqp }.OfType<ClientListener>().Select(one => hub.Run(one.RunAsync)));
        string?[] addresses = [http?.Urls.Single(), mqtt?.Address, forAmqp?.Address];
        readiness.OnListening(string.Join(" and ", addresses.OfType<string>()));

        await Task.WhenAny(watching, hub.Failed);
        await stopping.CancelAsync();
        await FinishAsync(hub, broker, accepting, http);
    }

    private static async Task<ClientListener?> ListenAsync(WebApplication? http, Func<ClientListener?> listen)
    {
        try
        {
            await (http?.StartAsync(CancellationToken.None) ?? Task.CompletedTask);
            return listen();
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            throw CannotListen(error, "--mqtt, --http or --amqp");
        }
    }

    /// <summary>
    /// Gives the clients' last messages and their wills time to be certified and read, so that the saved state has
    /// them.
    /// </summary>
    private static async Task FinishAsync(Hub hub, Broker broker, Task accepting, WebApplication? http)
    {
        using CancellationTokenSource limit = new(StopWait);
        await Task.WhenAll(accepting.WaitAsync(limit.Token), http?.StopAsync(limit.Token) ?? Task.CompletedTask)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await WaitWhileFallingAsync(broker.WhenWillsSentAsync(), () => broker.WillsSending);
        await WaitWhileFallingAsync(
            hub.Topics.WhenCurrentAsync(["*"], hub.Stopped), () => hub.State.Locked(() => hub.Topics.Lagging.Count));
    }

    /// <summary>Waits for work for as long as what is left of it gets less. A fleet's wills in many topics take long.</summary>
    internal static async Task WaitWhileFallingAsync(Task work, Func<int> left)
    {
        for (int before = int.MaxValue, now; !work.IsCompleted && (now = left()) < before; before = now)
        {
            await work.WaitAsync(StopWait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task TidyAsync(Hub hub, Broker broker, HttpApi api)
    {
        TimeSpan interval = hub.Options.IdleTime < TidyInterval ? hub.Options.IdleTime : TidyInterval;
        while (!hub.Stopping.IsCancellationRequested)
        {
            await hub.Time.PauseAsync(interval, hub.Stopping);
            hub.Publishers.CloseIdle(hub.Options.IdleTime);
            hub.Monitoring.ReportOmitted();
            api.Queues.CloseIdle();
            using (hub.State.Enter())
            {
                hub.Retained.FreeExpired();
                broker.FreeExpired();
            }
        }
    }
}
