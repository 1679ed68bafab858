using Bft.Client;
using Bft.Crypto;

namespace Bft.Gateway;

internal static class OwnKeys
{
    /// <summary>Tells whether a key is the client's, or was before a rotation.</summary>
    public static bool IsOwn(this BftClient client, PublicKey key) => key == client.Identity
        || (client.Cluster.Directory.IsUsed && client.Cluster.NameOf(key) is { } name && name == client.Cluster.NameOf(client.Identity));
}
