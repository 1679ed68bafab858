using Bft.Client;
using Bft.Crypto;

namespace Bft.Messaging;

/// <summary>Gives each other organisation one share of something, for all its keys. It is not thread-safe.</summary>
internal sealed class OrganisationShares(BftClient client, long bytesMax)
{
    private readonly Dictionary<string, Share> _shares = new(StringComparer.Ordinal); // bound: the organisations

    /// <summary>Returns null for a key that has only its own limit.</summary>
    public Share? Of(PublicKey key)
    {
        if (client.ForeignSenderOf(key) is not { } sender)
        {
            return null;
        }

        return _shares.TryGetValue(sender, out Share? share) ? share : _shares[sender] = new Share(sender, bytesMax);
    }

    internal sealed class Share(string sender, long bytesMax)
    {
        public long Bytes { get; set; }

        public long FreeBytes => bytesMax - Bytes;

        /// <summary>Names the limit in a sentence.</summary>
        public string Limit => FormattableString.Invariant($"the limit of {bytesMax} bytes for {sender} together");
    }
}
