using System.Net;
using Microsoft.Extensions.DependencyInjection;

namespace Bft.Gateway;

/// <summary>The HTTP API. Its cursors keep their messages in the topics even while it has no address.</summary>
internal sealed class HttpProtocol(
    HttpServer server, EventIds ids, NamedCursors cursors, Mailboxes mailboxes, Queues queues, TopicSet feeds, TopicHolds holds,
    GatewayOptions options, Monitoring monitoring) : IProtocol
{
    public static bool HasLastingConnections => false;

    public static void AddParts(IServiceCollection parts) => parts
        .AddSingleton<HttpServer>().AddSingleton<HttpApi>().AddSingleton<RequestGuard>().AddSingleton<RequestBodies>()
        .AddSingleton<TopicRights>().AddSingleton<EventStreams>().AddSingleton<EventIds>().AddSingleton<NamedCursors>()
        .AddSingleton<Mailboxes>().AddSingleton<Queues>().AddSingleton<Proofs>().AddSingleton<ReceiptCheck>().AddSingleton<PublishRoutes>()
        .AddSingleton<ClientRoutes>().AddSingleton<IClientSource>(run => run.GetRequiredService<NamedCursors>())
        .AddSingleton<OpenStreams>().AddSingleton<IClientSource>(run => run.GetRequiredService<OpenStreams>());

    public void Load()
    {
        mailboxes.Load();
        ids.Load();
        cursors.Load();
        feeds.OnPurged += (kept, _) =>
        {
            ids.OnPurged(kept);
            cursors.OnPurged(kept);
        };
        feeds.OnRightsChanged += cursors.DeleteRemoved;
        feeds.OnRightsChanged += queues.CloseBarred;
        holds.OnAsked += cursors.AddNeeds;
    }

    public Task<IListener> ListenAsync(IPEndPoint address, ConnectionBudget budget)
    {
        // With MQTT, one line of that protocol has both numbers.
        if (options.Mqtt is null && budget.Brief < options.Limits.Connections)
        {
            monitoring.Log.ConnectionsLowered(budget.Descriptors, mqtt: 0, budget.Brief);
        }

        return server.StartAsync(address, budget.Brief);
    }

    public void Tidy() => queues.CloseIdle();

    public Task CloseAsync() => queues.CloseAsync();
}
