using Bft.Configuration;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Lowers the limits on connections and open segments until they fit the process's file descriptors.</summary>
/// <remarks>A process that runs out of them cannot open its next segment, and the runtime may abort it.</remarks>
internal static class DescriptorBudget
{
    /// <summary>The runtime keeps two descriptors for each assembly. A witness loads about 100, and more for a stack trace.</summary>
    private const int ForAssemblies = 224;

    /// <summary>The listeners, the segment being written, the scrub, a repair, and files that are open for a moment.</summary>
    private const int ForOwnFiles = 16;

    /// <summary>A witness dials each peer twice, and each peer dials it twice.</summary>
    private const int ConnectionsPerPeer = 2;

    private const int ClientConnectionsMin = 10;
    private const int UnauthenticatedMin = 4;
    private const int SegmentsMin = 4;

    /// <summary>More than twice the number of connections that one client process opens at a time.</summary>
    private const int FewUnauthenticated = 64;

    /// <summary>Refuses a limit that is too low for the smallest cluster, while the runtime can still load assemblies.</summary>
    /// <exception cref="NodeFailure">The limit is too low.</exception>
    public static void ThrowIfHopeless(NodeOptions options, SystemLimits system)
    {
        if (system.Descriptors < ForAssemblies)
        {
            throw TooFew(system, Needed(Scaled(options, 0, peers: 3), system, peers: 3), Needed(options, system, peers: 3));
        }
    }

    /// <exception cref="NodeFailure">Even the lowest limits do not fit.</exception>
    public static NodeOptions Fit(NodeOptions options, SystemLimits system, int peers, ILogger log)
    {
        long wanted = Needed(options, system, peers);
        if (wanted <= system.Descriptors)
        {
            return options;
        }

        const int Steps = 4096;
        NodeOptions fitted = Enumerable.Range(0, Steps).Reverse()
            .Select(step => Scaled(options, (double)step / Steps, peers))
            .FirstOrDefault(lower => Needed(lower, system, peers) <= system.Descriptors)
            ?? throw TooFew(system, Needed(Scaled(options, 0, peers), system, peers), wanted);
        log.DescriptorLimitsLowered(
            system.Descriptors, fitted.Edge.ConnectionsMax, fitted.Edge.StrangersMax, fitted.OpenSegmentsMax, wanted);
        return fitted;
    }

    /// <summary>Lowers the limits on connections to a share of what they are, but leaves room for the peers and a few clients.</summary>
    public static EdgeLimits ScaleConnections(EdgeLimits edge, double share, int peers) => edge with
    {
        ConnectionsMax = Scale(
            edge.ConnectionsMax, share, Math.Max(EdgePolicy.ConnectionsMin, (ConnectionsPerPeer * peers) + ClientConnectionsMin)),
        StrangersMax = Scale(edge.StrangersMax, share, Math.Max(UnauthenticatedMin, peers)),
        OpeningGrace = share < 1 && edge.StrangersMax * share < FewUnauthenticated ? edge.HelloTimeout / 2 : edge.OpeningGrace,
    };

    private static NodeOptions Scaled(NodeOptions options, double share, int peers) => options with
    {
        Edge = ScaleConnections(options.Edge, share, peers),
        OpenSegmentsMax = Scale(options.OpenSegmentsMax, share, SegmentsMin),
    };

    private static int Scale(int limit, double share, int lowest) => Math.Min(limit, Math.Max(lowest, (int)(limit * share)));

    private static long Needed(NodeOptions options, SystemLimits system, int peers) =>
        ForAssemblies + ForOwnFiles + system.DescriptorsInUse + (ConnectionsPerPeer * peers)
        + (options.Metrics is null ? 0 : MetricsServer.SocketsMax) + options.Edge.SocketsMax + options.OpenSegmentsMax;

    private static NodeFailure TooFew(SystemLimits system, long lowest, long wanted) => new(
        NodeExitCode.Settings,
        $"The limit on open files is {system.Descriptors}, but this witness needs at least {lowest} file descriptors, and "
        + $"{wanted} to accept all its connections. Raise the limit with LimitNOFILE under systemd, or with ulimit -n.");
}
