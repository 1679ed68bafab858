using Bft.Client;
using Bft.Crypto;

namespace Bft.Messaging;

internal static class Senders
{
    /// <summary>Names the other organisation that a key counts for, or returns null if it is a sender by itself.</summary>
    /// <remarks>All unknown keys count as one further organisation.</remarks>
    public static string? ForeignSenderOf(this BftClient client, PublicKey key)
    {
        if (client.Cluster.Directory.Organisations.Count < 2)
        {
            return null;
        }

        string sender = client.SenderOf(key);
        return sender == client.Cluster.NameOf(key) ? null : sender;
    }
}
