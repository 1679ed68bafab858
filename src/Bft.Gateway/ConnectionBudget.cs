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
    public static (int Mqtt, int Http) Of(Hub hub, SystemLimits system)
    {
        GatewayOptions options = hub.Options;
        long free = system.Descriptors - system.DescriptorsInUse - ForAssemblies - (ForEachPublisher * hub.CallsForTopics);
        int wanted = options.Limits.Connections;
        int http = options.Http is null ? 0 : Fit(options.Mqtt is null ? free : Math.Max(free / 4, free - wanted));
        int mqtt = options.Mqtt is null ? 0 : Fit(free - http);
        if (mqtt + http < wanted * (options.Http is null || options.Mqtt is null ? 1L : 2L))
        {
            hub.Monitoring.Log.ConnectionsLowered(system.Descriptors, mqtt, http);
        }

        return (mqtt, http);

        int Fit(long descriptors) => (int)Math.Min(wanted, Math.Max(descriptors, ConnectionsMin));
    }
}
