namespace Bft.Configuration;

/// <summary>A witness's connection limits: the <c>edge</c> section of cluster.yaml.</summary>
/// <remarks>A witness reads these limits at start only. They are not part of the cluster id.</remarks>
public sealed record EdgePolicy
{
    public const int ConnectionsByDefault = 512;
    public const int ConnectionsMin = 16;
    public const int ConnectionsMost = 65_536;
    public const long UnreadBytesMin = 32L * 1024 * 1024;

    /// <summary>The most authenticated connections from clients and peers. The limits on calls scale with it.</summary>
    /// <value>From 16 to 65,536. The default, null, means 512.</value>
    public int? ConnectionsMax { get; init; }

    /// <summary>The most connections from one IPv4 address or one IPv6 /64 network.</summary>
    /// <value>From 1 to <see cref="ConnectionsMax"/>. The default, null, means 15 sixteenths of it.</value>
    public int? ConnectionsPerAddressMax { get; init; }

    /// <summary>The most unauthenticated connections, in addition to <see cref="ConnectionsMax"/>.</summary>
    /// <value>From 1 to <see cref="ConnectionsMax"/>. The default, null, means a quarter of it.</value>
    public int? StrangersMax { get; init; }

    /// <summary>
    /// The most connections, and the most calls, per key. Each publisher and each subscription is one call.
    /// </summary>
    /// <value>From 2 to 16,384. With the default, null, the limits follow from <see cref="ConnectionsMax"/>.</value>
    public int? PerKeyMax { get; init; }

    /// <summary>
    /// The most request bytes, over all connections, that the witness has received but not yet processed.
    /// </summary>
    /// <value>At least 32 MiB. The default, null, means 192 MiB.</value>
    public long? UnreadBytesMax { get; init; }
}
