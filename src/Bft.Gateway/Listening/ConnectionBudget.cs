using Bft.ServiceDefaults;

namespace Bft.Gateway;

/// <summary>Lowers the limit on connections until it fits the process's file descriptors.</summary>
/// <remarks>A gateway that runs out of them can neither save its state nor open a publisher.</remarks>
internal static class ConnectionBudget
{
    private const int ForAssemblies = 256;
    private const int ForEachPublisher = 6;
    private const int ConnectionsMin = 16;

    /// <summary>Returns how many connections each listener may have.</summary>
    public static (int Mqtt, int Http, int Amqp) Of(Hub hub, SystemLimits system)
    {
        GatewayOptions options = hub.Options;
        long free = system.Descriptors - system.DescriptorsInUse - ForAssemblies - (ForEachPublisher * hub.CallsForTopics);
        int wanted = options.Limits.Connections;
        long lasting = (options.Mqtt is null ? 0 : 1) + (options.Amqp is null ? 0 : 1);
        int http = options.Http is null ? 0 : Fit(lasting == 0 ? free : Math.Max(free / 4, free - (lasting * wanted)));
        int mqtt = options.Mqtt is null ? 0 : Fit((free - http) / lasting);
        int amqp = options.Amqp is null ? 0 : Fit((free - http) / lasting);
        if ((mqtt > 0 && mqtt < wanted) || (http > 0 && http < wanted))
        {
            hub.Monitoring.Log.ConnectionsLowered(system.Descriptors, mqtt, http);
        }

        if (amqp > 0 && amqp < wanted)
        {
            hub.Monitoring.Log.AmqpConnectionsLowered(system.Descriptors, amqp);
        }

        return (mqtt, http, amqp);

        int Fit(long descriptors) => (int)Math.Min(wanted, Math.Max(descriptors, ConnectionsMin));
    }
}
