using Bft.Crypto;

namespace Bft.Configuration;

/// <summary>A publisher or subscriber listed under <c>clients</c> in cluster.yaml.</summary>
/// <param name="Name">The name that topic policies use for this client.</param>
/// <param name="Key">The client's Ed25519 public key.</param>
public sealed record ClientEntry(string Name, PublicKey Key)
{
    public const int WeightMax = 1000;

    /// <summary>The organisation whose client or admin this is, or null for a client that cluster.yaml lists.</summary>
    public string? Organisation { get; init; }

    /// <summary>The client's relative share of a witness's capacity when publishers compete for it.</summary>
    /// <value>From 1 to 1,000. The default is 1.</value>
    public int Weight { get; init; } = 1;

    /// <summary>
    /// The most messages per second that each witness accepts from this client. Excess messages wait.
    /// </summary>
    /// <value>At least 1. The default, null, means no limit.</value>
    public long? MessagesPerSecond { get; init; }

    /// <summary>
    /// The most bytes per second that each witness accepts from this client. Each batch counts 4 KiB extra.
    /// </summary>
    /// <value>At least 1. The default, null, means no limit.</value>
    public long? BytesPerSecond { get; init; }
}
