using System.Collections.Immutable;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Protocol.Membership;

/// <summary>A cluster's witnesses and their public keys. This is all that is needed to verify a certificate.</summary>
public sealed class Committee
{
    private readonly PublicKey[] _keys;

    internal Committee(ClusterId cluster, Epoch epoch, PublicKey[] keys, ClusterLimits limits)
    {
        Cluster = cluster;
        Epoch = epoch;
        Limits = limits;
        Size = new CommitteeSize(keys.Length);
        _keys = keys;
        Members = [.. Enumerable.Range(0, keys.Length).Select(index => new WitnessIndex(index))];
    }

    public ClusterId Cluster { get; }

    public Epoch Epoch { get; }

    public CommitteeSize Size { get; }

    public ClusterLimits Limits { get; }

    /// <summary>The witnesses' public keys, in index order.</summary>
    public IReadOnlyList<PublicKey> Keys => _keys;

    public PublicKey KeyOf(WitnessIndex witness) => _keys[witness.Value];

    /// <summary>Converts an untrusted number to a witness index. Returns false if there is no such witness.</summary>
    public bool TryMember(int index, out WitnessIndex witness)
    {
        bool known = index >= 0 && index < _keys.Length;
        witness = known ? new WitnessIndex(index) : default;
        return known;
    }

    /// <summary>Returns the index of the witness with this key, or null if there is none.</summary>
    public WitnessIndex? IndexOf(PublicKey key)
    {
        int index = Array.IndexOf(_keys, key);
        return index < 0 ? null : new WitnessIndex(index);
    }

    /// <summary>The indexes of all witnesses, in order.</summary>
    public ImmutableArray<WitnessIndex> Members { get; }

    /// <summary>The highest slot that f + 1 members named, so that a correct one named it or a higher one; null when fewer named any.</summary>
    /// <param name="named">By index; null for whoever named none.</param>
    internal Sequence? HighestOfCorrect(Sequence?[] named) => named.OrderByDescending(sequence => sequence?.Value).ElementAt(Size.FaultyMax);
}
