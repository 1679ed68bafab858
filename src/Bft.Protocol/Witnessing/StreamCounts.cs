using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>C3, D8: counts each key's streams, and decides who may begin another.</summary>
internal sealed class StreamCounts(NodeLimits limits)
{
    private const string ReplyPrefix = "reply/";
    private const int ReplyPartsMin = 4;

    private readonly Dictionary<PublicKey, int> _ofKeys = []; // bound: publishers that a policy admits
    private readonly Dictionary<(PublicKey Key, string Asker), int> _ofReplies = []; // bound: the streams

    /// <summary>The key with the most streams, and their number.</summary>
    public KeyValuePair<PublicKey, int> Most => _ofKeys.DefaultIfEmpty().MaxBy(count => count.Value);

    public void Add(StreamHeader stream, int change)
    {
        Add(_ofKeys, stream.Publisher, change);
        if (AskerOf(stream) is { } asker)
        {
            Add(_ofReplies, (stream.Publisher, asker), change);
        }
    }

    /// <summary>Tells whether a new stream may begin at a witness that has so many in all.</summary>
    public bool HasRoomFor(StreamHeader stream, int all, IDirectoryView? directory)
    {
        int own = _ofKeys.GetValueOrDefault(stream.Publisher);
        if (all >= 2 * limits.StreamsMax || own >= limits.StreamsPerPublisherMax || HasAnsweredEnough(stream, directory))
        {
            return false;
        }

        if (all < limits.StreamsMax)
        {
            return true;
        }

        // An organisation can make any number of keys, so on a full witness its keys together get only its part.
        return directory?.OrganisationOf(stream.Publisher) is { } organisation
            ? _ofKeys.Where(key => directory.HasNamed(organisation, key.Key)).Sum(key => key.Value)
                < limits.StreamsMax / (directory.Organisations + 1)
            : own < limits.StreamsGuaranteed;
    }

    /// <summary>Returns the organisation in the name of a reply topic, or null for any other topic.</summary>
    private static string? AskerOf(StreamHeader stream)
    {
        string topic = stream.Topic.Name;
        int at = topic.StartsWith(ReplyPrefix, StringComparison.Ordinal) ? topic.LastIndexOf('@') : -1;
        return at < 0 ? null : topic[(at + 1)..];
    }

    private static void Add<TKey>(Dictionary<TKey, int> counts, TKey key, int change)
        where TKey : notnull
    {
        counts[key] = counts.GetValueOrDefault(key) + change;
        if (counts[key] == 0)
        {
            counts.Remove(key);
        }
    }

    /// <summary>Each client that asks costs its responder a stream, so another organisation could spend all of them.</summary>
    private bool HasAnsweredEnough(StreamHeader stream, IDirectoryView? directory) =>
        directory is { Organisations: > 1 } && AskerOf(stream) is { } asker && asker != directory.OrganisationOf(stream.Publisher)
        && _ofReplies.GetValueOrDefault((stream.Publisher, asker))
            >= limits.StreamsPerPublisherMax / Math.Max(ReplyPartsMin, directory.Organisations);
}
