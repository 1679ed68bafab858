using System.Net;
using Bft.Client;
using Bft.Protocol.Model;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Gateway;

/// <summary>MQTT over TCP and WebSockets. Its sessions go on taking messages even while it has no address.</summary>
internal sealed class MqttProtocol(
    MqttServer server, Broker broker, Router router, Subscriptions subscriptions, Wills wills, MessageMap messages, QueueMemory memory,
    TopicSet feeds, UndeliveredMessages undelivered, Access access, Listeners listeners, StateLock stateLock, Limits limits,
    RunLifetime lifetime, Monitoring monitoring, TimeProvider time) : IProtocol
{
    public static void AddParts(IServiceCollection parts) => parts
        .AddSingleton<MqttServer>().AddSingleton<IWebSocketServer>(run => run.GetRequiredService<MqttServer>())
        .AddSingleton<Broker>().AddSingleton<Router>().AddSingleton<Subscriptions>().AddSingleton<QueueMemory>()
        .AddSingleton<SessionFactory>().AddSingleton<SavedSessions>().AddSingleton<MessageMap>()
        .AddSingleton<Wills>().AddSingleton<WillPublisher>().AddSingleton<EarlierMessages>().AddSingleton<IClientSource, SessionList>();

    public void Load()
    {
        broker.Load();
        monitoring.Gauge("bft_gateway_sessions", () => broker.SessionCount, "MQTT sessions, connected or not.");
        monitoring.Gauge("bft_gateway_subscriptions", () => subscriptions.Count, "The filters of all MQTT sessions.");
        monitoring.Gauge("bft_gateway_queued_bytes", () => memory.QueuedBytes, "The memory of the messages that wait for MQTT sessions.");
        feeds.OnRead += OnRead;
        feeds.OnGap += router.OnGap;
        feeds.OnPurged += broker.OnPurged;
        feeds.OnRightsChanged += broker.Regroup;
        access.Changed += broker.OnUsersChanged;
    }

    public Task RunAsync() =>
        Task.WhenAll(lifetime.Run(broker.RunAsync, lifetime.Stopping), lifetime.Run(RetryUndeliveredAsync, lifetime.Stopping));

    public Task<IListener> ListenAsync(IPEndPoint address, ConnectionBudget budget)
    {
        // The line also names the web server's limit, under which the clients with WebSockets fall.
        if (budget.Lasting < limits.Connections || (budget.Brief > 0 && budget.Brief < limits.Connections))
        {
            monitoring.Log.ConnectionsLowered(budget.Descriptors, budget.Lasting, budget.Brief);
        }

        return Task.FromResult(listeners.Open("MQTT", address, budget.Lasting, server.ServeAsync));
    }

    public void Tidy() => broker.FreeExpired();

    public Task FinishAsync() => lifetime.WaitWhileFallingAsync(WhenWillsSentAsync(), () => stateLock.Locked(() => wills.Sending));

    /// <summary>A will is certified or given up when its publisher has closed, and the last commit must know which.</summary>
    public async Task CloseAsync() =>
        await WhenWillsSentAsync().WaitAsync(GatewayOptions.Publishing.DisposeTimeout + RunLifetime.StopWait, time, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private Task WhenWillsSentAsync() => stateLock.Locked(() => wills.Sent);

    private void OnRead(TopicFeed feed, DeliveredBatch batch, Entry entry)
    {
        messages.ReportLosses(feed, entry, hasSubscribers: subscriptions.Count > 0);
        router.Route(feed, entry);
        broker.ReadTag(entry);
        wills.OnRead(entry);
    }

    /// <summary>G11: offers the queues the messages that earlier runs could not pass on.</summary>
    private async Task RetryUndeliveredAsync(CancellationToken cancellationToken)
    {
        foreach (Topic topic in stateLock.Locked(undelivered.Topics.ToArray))
        {
            await undelivered.RetryAsync(topic, Broker.IsQueueKey, broker.OfferAgain, cancellationToken);
        }
    }
}
