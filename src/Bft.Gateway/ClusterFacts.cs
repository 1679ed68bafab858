using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>What the gateway asks of the cluster's settings, as its client knows them now.</summary>
internal static class ClusterFacts
{
    extension(BftClient client)
    {
        public bool UsesDirectory => client.Cluster.Directory.IsUsed;

        /// <summary>Whether another organisation may be a guest in the gateway's topics.</summary>
        public bool HasSeveralOrganisations => client.Cluster.Directory.Organisations.Count > 1;

        /// <summary>Returns the counter of a topic's last purge, or 0.</summary>
        public ulong PurgeOf(Topic topic) => client.Cluster.Directory.PurgeOf(topic)?.Record.Version ?? 0;

        /// <summary>Tells whether a key is the client's, or was before a rotation.</summary>
        public bool IsOwn(PublicKey key) => key == client.Identity
            || (client.UsesDirectory && client.Cluster.NameOf(key) is { } name && name == client.Cluster.NameOf(client.Identity));

        /// <summary>Tells whether a topic has this gateway's state or status. No client may use those with its key.</summary>
        public bool IsOwn(Topic topic) => BuiltInTopics.Split(topic.Name) switch
        {
            (BuiltInTopics.Gateway or BuiltInTopics.GatewayStatus, var name) => name == client.Cluster.NameOf(client.Identity),
            (BuiltInTopics.Parked, _) => true,
            _ => false,
        };
    }
}
