using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Counts retained messages by their publisher's organisation and their topic. Hold the state's lock.</summary>
/// <remarks>
/// A message may take all that is free. Even if nothing is, each organisation has an equal share of the limit, and each
/// topic in which it retains something has an equal part of that. So a guest's topics divide only the guest's share.
/// </remarks>
internal sealed class RetainedBudget(BftClient client, long limit)
{
    private const string Unknown = "?";

    private readonly Dictionary<string, Share> _shares = new(StringComparer.Ordinal); // bound: the organisations, and two

    public long Bytes { get; private set; }

    /// <summary>Returns by how much a message may make its topic grow.</summary>
    public long RoomFor(Entry entry)
    {
        long free = Math.Max(0, limit - Bytes);
        long guaranteed = limit / Math.Max(1, client.Cluster.Directory.Organisations.Count);
        Share share = ShareOf(entry);

        // The parts of earlier topics were larger, so their sum needs a bound of its own.
        if (share.Bytes >= 2 * guaranteed)
        {
            return free;
        }

        int topics = share.Topics.TryGetValue(entry.Topic, out long used) ? share.Topics.Count : share.Topics.Count + 1;
        return Math.Max(free, (guaranteed / topics) - used);
    }

    public void Count(Entry entry, long bytes)
    {
        Share share = ShareOf(entry);
        Bytes += bytes;
        share.Bytes += bytes;
        long inTopic = share.Topics[entry.Topic] = share.Topics.GetValueOrDefault(entry.Topic) + bytes;
        if (inTopic == 0)
        {
            share.Topics.Remove(entry.Topic);
        }
    }

    private Share ShareOf(Entry entry)
    {
        if (entry.RetainedShare is null)
        {
            string name = client.HasSeveralOrganisations ? OrganisationOf(entry.Publisher) : "";
            entry.RetainedShare = _shares.TryGetValue(name, out Share? share) ? share : _shares[name] = new Share();
        }

        return entry.RetainedShare;
    }

    /// <summary>The clients of cluster.yaml have the empty organisation.</summary>
    private string OrganisationOf(PublicKey key) =>
        client.Cluster.Directory.OrganisationOf(key) ?? (client.Cluster.NameOf(key) is null ? Unknown : "");

    internal sealed class Share
    {
        public long Bytes { get; set; }

        public Dictionary<Topic, long> Topics { get; } = []; // bound: the gateway's topics
    }
}
