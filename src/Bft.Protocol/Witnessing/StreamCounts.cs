using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>C3, D8: counts each key's streams, and decides who may begin another.</summary>
/// <param name="limits">The witness's limits.</param>
/// <param name="ownerOf">Names the organisation that owns a topic. If that changes, the streams must be counted anew.</param>
internal sealed class StreamCounts(NodeLimits limits, Func<Topic, string?>? ownerOf)
{
    private const int GuestPartsMin = 4;

    private readonly Dictionary<PublicKey, int> _ofKeys = []; // bound: publishers that a policy admits
    private readonly Dictionary<(PublicKey Key, string Owner), int> _byOwner = []; // bound: the streams

    public Func<Topic, string?>? OwnerOf => ownerOf;

    /// <summary>The key with the most streams, and their number.</summary>
    public KeyValuePair<PublicKey, int> Most => _ofKeys.DefaultIfEmpty().MaxBy(count => count.Value);

    public void Add(StreamHeader stream, int change)
    {
        Add(_ofKeys, stream.Publisher, change);
        if (ownerOf?.Invoke(stream.Topic) is { } owner)
        {
            Add(_byOwner, (stream.Publisher, owner), change);
        }
    }

    /// <summary>Tells whether a new stream may begin at a witness that has so many in all.</summary>
    public bool HasRoomFor(StreamHeader stream, int all, IDirectoryView? directory)
    {
        int own = _ofKeys.GetValueOrDefault(stream.Publisher);
        if (all >= 2 * limits.StreamsMax || own >= limits.StreamsPerPublisherMax || IsFullAsGuest(stream, directory))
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

    /// <summary>Names the limit of a stream that has no room.</summary>
    public ExceededLimit LimitOf(StreamHeader stream, IDirectoryView? directory) =>
        IsFullAsGuest(stream, directory) ? ExceededLimit.GuestStreams
        : _ofKeys.GetValueOrDefault(stream.Publisher) >= limits.StreamsPerPublisherMax ? ExceededLimit.KeyStreams
        : ExceededLimit.WitnessStreams;

    private static void Add<TKey>(Dictionary<TKey, int> counts, TKey key, int change)
        where TKey : notnull
    {
        counts[key] = counts.GetValueOrDefault(key) + change;
        if (counts[key] == 0)
        {
            counts.Remove(key);
        }
    }

    /// <summary>An owner can make its guests begin streams, by closing a topic or by asking for answers from many clients.</summary>
    private bool IsFullAsGuest(StreamHeader stream, IDirectoryView? directory) =>
        ownerOf?.Invoke(stream.Topic) is { } owner && directory?.OrganisationOf(stream.Publisher) is { } own && own != owner
        && _byOwner.GetValueOrDefault((stream.Publisher, owner))
            >= limits.StreamsPerPublisherMax / Math.Max(GuestPartsMin, directory.Organisations);
}
