using System.Net.Sockets;
using Bft.Gateway.Amqp;
using Bft.ServiceDefaults;
using Microsoft.AspNetCore.Builder;

namespace Bft.Gateway;

/// <summary>One run of a gateway: it takes the state over, starts the protocols, and stops them in order.</summary>
/// <param name="process">What outlasts the run.</param>
internal sealed class GatewayRun(GatewayProcess process)
{
    private static readonly ValueKind<ulong> EraKind = new("era", StateJson.Default.UInt64);

    private static readonly TimeSpan StopWait = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan TidyInterval = TimeSpan.FromSeconds(10);

    private readonly StateLock _stateLock = new();
    private volatile Hub? _hub;

    public bool IsActive => _hub is { Stopping.IsCancellationRequested: false };

    public Probe Probe() => _hub?.Readiness.Probe() ?? new(true, false, process.Options.IsStandby ? "standby" : "restoring its state");

    /// <summary>Runs until the token is cancelled.</summary>
    /// <exception cref="RunEndedException">The run is superseded or cut off, or the cluster was restored.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        if (process.Options.IsOnlyPublic)
        {
            TopicStore none = new(_stateLock, process.Monitoring.Log);
            none.Restore([]);
            none.Close("The gateway has only public topics.");
            await RunWithAsync(none, null, cancellationToken);
            return;
        }

        StateTopic topic = new(process, _stateLock, process.Options.IsStandby);
        try
        {
            await using (topic)
            {
                if (await topic.TakeOverAsync(cancellationToken))
                {
                    NoteRestore(topic);
                    process.LastRun = null;
                    await RunWithAsync(topic.Store, topic, cancellationToken);
                }
            }
        }
        catch (RunEndedException) when (_hub is not null && !topic.Role.IsSuperseded)
        {
            process.LastRun = _stateLock.Locked(() => new LastRun(topic.Role.Id, topic.Store));
            throw;
        }
    }

    /// <summary>A process that has not run through a restore cannot know which sessions have lost something, so it says that.</summary>
    private void NoteRestore(StateTopic topic)
    {
        using (_stateLock.Enter())
        {
            ulong era = process.Bus.Client.Cluster.Committee.CounterAt(0);
            ulong saved = 0;
            topic.Store.Load(EraKind, (_, value) => saved = value);
            if (saved < era)
            {
                topic.Store.Put(EraKind, "", era);
                if (process.LastRun is null && topic.Store.JsonBytes > 0)
                {
                    process.Monitoring.Log.StateFromBackup(topic.Topic.Name);
                }
            }
        }
    }

    private async Task RunWithAsync(TopicStore state, StateTopic? topic, CancellationToken cancellationToken)
    {
        process.Access.CatchUp();
        using CancellationTokenSource stopping = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using CancellationTokenSource stopped = new();
        using Hub hub = new(process, _stateLock, state, topic) { Stopping = stopping.Token, Stopped = stopped.Token };
        (Broker broker, HttpApi api, AmqpBroker? amqp) = Load(hub);
        using Proofs proofs = api.Proofs;
        _hub = hub;
        List<Func<Task>> loops =
        [
            broker.RunAsync, broker.RetryUndeliveredAsync, new TopicWatch(hub).RunAsync, hub.Directory.RunAsync,
            () => SettingsWatch.RunAsync(hub), () => TidyAsync(hub, broker, api),
        ];
        if (topic is not null)
        {
            loops.Add(() => topic.WatchAsync(hub.Stopping));
            loops.Add(() => hub.Holds.RunAsync(topic));
        }

        if (amqp is not null)
        {
            loops.Add(amqp.RunAsync);
        }

        Task running = Task.WhenAll(loops.Select(hub.Run));
        try
        {
            await ServeAsync(hub, broker, api, amqp, stopping);
        }
        finally
        {
            await stopping.CancelAsync();
            await running;
            await stopped.CancelAsync();
            await Task.WhenAll(hub.Publishers.DisposeAsync().AsTask(), hub.Topics.WhenStoppedAsync(), api.Queues.CloseAsync());
            await broker.WhenWillsSentAsync().WaitAsync(StopWait, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await (topic?.StopAsync() ?? Task.CompletedTask);
            process.Access.Changed = () => { };
        }

        await (hub.Failed.IsCompleted ? hub.Failed : Task.CompletedTask);
    }

    /// <summary>Lets each protocol take its part of the state, and then begins to commit.</summary>
    private static (Broker Broker, HttpApi Api, AmqpBroker? Amqp) Load(Hub hub)
    {
        using (hub.StateLock.Enter())
        {
            hub.Retained.Load();
            hub.Topics.Load();
            hub.Undelivered.Load();
            Broker broker = new(hub);
            HttpApi api = new(hub, (input, output, address) => MqttConnection.ServeAsync(broker, new(input, output, address)));
            hub.OnTopicsChanged += api.Queues.CloseBarred;
            hub.Directory.Apply();
            hub.Topics.Start();
            AmqpBroker? amqp = hub.Options.Amqp is null ? null : new AmqpBroker(hub, hub.OwnTopic!);
            amqp?.WarnOfRisks();
            amqp?.Restore();
            hub.OwnTopic?.Role.Activate();
            return (broker, api, amqp);
        }
    }

    private static async Task ServeAsync(Hub hub, Broker broker, HttpApi api, AmqpBroker? amqp, CancellationTokenSource stopping)
    {
        GatewayOptions options = hub.Options;
        Readiness readiness = hub.Readiness;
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
            throw GatewayHost.CannotListen(error, "--mqtt, --http or --amqp");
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
            hub.Topics.WhenCurrentAsync(["*"], hub.Stopped), () => hub.StateLock.Locked(() => hub.Topics.Lagging.Count));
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
            await hub.Time.PauseAboutAsync(interval, hub.Stopping);
            hub.Publishers.CloseIdle(hub.Options.IdleTime);
            hub.Monitoring.ReportOmitted();
            api.Queues.CloseIdle();
            using (hub.StateLock.Enter())
            {
                hub.Retained.FreeExpired();
                broker.FreeExpired();
            }
        }
    }
}
