using Bft.ServiceDefaults;

namespace Bft.Gateway;

/// <summary>The limit on the connections of each address, lowered until it fits the process's file descriptors.</summary>
/// <remarks>A gateway that runs out of them can neither save its state nor open a publisher.</remarks>
/// <param name="Descriptors">How many files the process may open.</param>
/// <param name="Lasting">The limit for each protocol whose clients stay connected, or 0 if none listens.</param>
/// <param name="Brief">The limit for each protocol that answers single requests, or 0 if none listens.</param>
internal sealed record ConnectionBudget(long Descriptors, int Lasting, int Brief)
{
    private const int ForAssemblies = 256;
    private const int ForEachPublisher = 6;
    private const int ConnectionsMin = 16;

    public static ConnectionBudget Of(IReadOnlyList<ProtocolEntry> protocols, Limits limits, int publishers, SystemLimits system)
    {
        long free = system.Descriptors - system.DescriptorsInUse - ForAssemblies - (ForEachPublisher * publishers);
        long lasting = protocols.Count(protocol => protocol is { Address: not null, HasLastingConnections: true });
        long brief = protocols.Count(protocol => protocol is { Address: not null, HasLastingConnections: false });

        // The brief connections get what the lasting ones leave, and at least a quarter.
        int forBrief = Share(lasting == 0 ? free : Math.Max(free / 4, free - (lasting * limits.Connections)), brief);
        return new(system.Descriptors, Share(free - (brief * forBrief), lasting), forBrief);

        int Share(long descriptors, long addresses) =>
            addresses == 0 ? 0 : (int)Math.Min(limits.Connections, Math.Max(descriptors / addresses, ConnectionsMin));
    }
}
