using System.Net;
using Bft.Client;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Gateway.Amqp;

/// <summary>AMQP 0-9-1. Without an address, it only keeps the topics whose queues an earlier run has saved.</summary>
internal sealed class AmqpProtocol(
    AmqpServer server, VirtualHosts hosts, AmqpClients clients, StatusWriter status, RetentionCheck retention, TopicSet feeds,
    TopicHolds holds, Access access, Listeners listeners, GatewayOptions options, RunLifetime lifetime, Monitoring monitoring,
    TimeProvider time) : IProtocol
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(500);

    public string? WhyStarting => !IsUsed || hosts.Restored.IsCompleted ? null : "restoring its queues";

    private bool IsUsed => options.Amqp is not null;

    public static void CheckSettings(BftClient client, GatewayOptions options) => RetentionCheck.Require(client, options);

    public static void AddParts(IServiceCollection parts) => parts
        .AddSingleton<AmqpServer>().AddSingleton<VirtualHosts>().AddSingleton<AmqpClients>().AddSingleton<StatusWriter>()
        .AddSingleton<RetentionCheck>().AddSingleton<MessageMapping>().AddSingleton<QueueBudget>()
        .AddSingleton<IClientSource>(run => run.GetRequiredService<AmqpClients>());

    public void Load()
    {
        holds.OnAsked += hosts.AddNeeds;
        if (!IsUsed)
        {
            return;
        }

        access.Changed += clients.CheckRights;
        feeds.OnRightsChanged += clients.CheckRights;
        feeds.OnRightsChanged += retention.Warn;
        retention.Warn();
        hosts.Load();
    }

    /// <summary>Runs until the gateway stops, and the clients have gone.</summary>
    public async Task RunAsync()
    {
        using CancellationTokenSource over = time.StartTimeout(Timeout.InfiniteTimeSpan);
        if (!IsUsed)
        {
            await (access.Certificate is null || options.IsOnlyPublic ? Task.CompletedTask : ReportCertificateAsync(over));
            return;
        }

        Task loops = Task.WhenAll(hosts.RunAsync(over.Token), lifetime.Run(TickAsync, over.Token));
        try
        {
            await ServeAsync(over);
        }
        finally
        {
            await over.CancelAsync();
            await loops;
        }
    }

    public Task<IListener> ListenAsync(IPEndPoint address, ConnectionBudget budget)
    {
        if (budget.Lasting < options.Limits.Connections)
        {
            monitoring.Log.AmqpConnectionsLowered(budget.Descriptors, budget.Lasting);
        }

        return Task.FromResult(listeners.Open("AMQP", address, budget.Lasting, server.ServeAsync));
    }

    private async Task ServeAsync(CancellationTokenSource over)
    {
        using CancellationTokenSource clientsGone = new();
        Task reporting = lifetime.Run(token => status.RunAsync(hasQueues: true, clientsGone.Token, token), over.Token);
        await hosts.RecoverAsync(lifetime.Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await time.PauseAsync(Timeout.InfiniteTimeSpan, lifetime.Stopping);
        await clients.WhenAllGoneAsync(over.Token).WaitAsync(RunLifetime.StopWait, time, over.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await hosts.StopAsync(isClean: () => clients.Count == 0, over.Token);
        await clientsGone.CancelAsync();
        over.CancelAfter(RunLifetime.StopWait);
        await reporting;
    }

    private async Task ReportCertificateAsync(CancellationTokenSource over)
    {
        await using (lifetime.Stopping.Register(() => over.CancelAfter(RunLifetime.StopWait)))
        {
            await lifetime.Run(token => status.RunAsync(hasQueues: false, lifetime.Stopping, token), over.Token);
        }
    }

    private async Task TickAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await time.PauseAboutAsync(Tick, cancellationToken);
            cancellationToken.ThrowIfCancellationRequested();
            hosts.UpdateBudget();
            clients.OnTick();
        }
    }
}
