using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;

namespace Bft.Configuration;

/// <summary>Creates the settings of a new cluster, as <c>bft init</c> does.</summary>
internal static class NewCluster
{
    /// <summary>Creates settings in which each of the given clients may publish to and read every topic.</summary>
    /// <param name="name">The cluster's name.</param>
    /// <param name="nonce">32 random bytes that make the cluster id unique.</param>
    /// <param name="witnesses">The witnesses, in index order.</param>
    /// <param name="clients">The initial clients.</param>
    /// <param name="limits">The size limits, which become part of the cluster id.</param>
    /// <exception cref="ArgumentException">The name, nonce, witnesses or limits are invalid.</exception>
    public static ClusterFile Create(string name, ReadOnlySpan<byte> nonce, IReadOnlyList<WitnessEntry> witnesses, IReadOnlyList<ClientEntry> clients, ClusterLimits limits)
    {
        SortedSet<PublicKey> all = [.. clients.Select(client => client.Key)];
        return new ClusterFile(
            new Genesis(name, nonce, witnesses.Select(witness => witness.Key), limits),
            Convert.ToHexStringLower(nonce),
            witnesses,
            clients,
            [new TopicPolicy("*", all, all)]);
    }
}
