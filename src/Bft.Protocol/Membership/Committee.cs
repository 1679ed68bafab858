using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>A cluster's witnesses and their public keys. This is all that is needed to verify a certificate.</summary>
/// <remarks>
/// A committee also holds the <see cref="Chain"/> of changes that led to it, so it verifies the certificates of earlier
/// epochs too.
/// </remarks>
public sealed class Committee
{
    /// <summary>The maximum size of an encoded chain, in bytes. It holds about 400 changes of four witnesses.</summary>
    public const int ChainLengthMax = 256 * 1024;

    private readonly PublicKey[] _keys;
    private readonly PublicKey[] _keysByIndex;
    private readonly ImmutableArray<Committee> _earlier;

    internal Committee(ClusterId cluster, Epoch epoch, PublicKey[] keys, ClusterLimits limits)
        : this(cluster, epoch, [.. Enumerable.Range(0, keys.Length).Select(index => new WitnessIndex(index))], keys, limits, [])
    {
    }

    private Committee(
        ClusterId cluster, Epoch epoch, ImmutableArray<WitnessIndex> members, PublicKey[] keys, ClusterLimits limits, ImmutableArray<Committee> earlier)
    {
        Cluster = cluster;
        Epoch = epoch;
        Limits = limits;
        Size = new CommitteeSize(keys.Length);
        Members = members;
        _keys = keys;
        _earlier = earlier;
        _keysByIndex = new PublicKey[members[^1].Value + 1];
        foreach ((WitnessIndex member, PublicKey key) in members.Zip(keys))
        {
            _keysByIndex[member.Value] = key;
            Set = Set.With(member);
        }
    }

    public ClusterId Cluster { get; }

    public Epoch Epoch { get; }

    public CommitteeSize Size { get; }

    public ClusterLimits Limits { get; }

    /// <summary>The witnesses' public keys, in the order of <see cref="Members"/>.</summary>
    public IReadOnlyList<PublicKey> Keys => _keys;

    /// <summary>The indexes of all witnesses, in order. After a change of committee they may have gaps.</summary>
    public ImmutableArray<WitnessIndex> Members { get; }

    /// <summary>The same indexes as a set.</summary>
    public WitnessSet Set { get; }

    /// <summary>One above the highest index, which is the length of an array with a place for each member.</summary>
    public int IndexEnd => _keysByIndex.Length;

    /// <summary>The committee of the epoch before, or null in epoch 0.</summary>
    public Committee? Previous => _earlier.IsEmpty ? null : _earlier[^1];

    /// <summary>The change that made this committee, or null in epoch 0.</summary>
    public CommitteeChange? Change => Proof?.Change;

    /// <summary>The certified changes from the first committee to this one. It is empty in epoch 0.</summary>
    public ReadOnlyMemory<byte> Chain { get; private init; }

    /// <summary>The confirmations of the previous committee that certify <see cref="Change"/>.</summary>
    public Votes? Proof { get; private init; }

    /// <summary>The epochs that began with a restore from backups. Messages from before the last one may be lost.</summary>
    public IReadOnlyList<Epoch> Restores { get; private init; } = [];

    /// <summary>B2: the lowest incarnation counter of the present era.</summary>
    internal ulong EraStart { get; private init; }

    /// <summary>B8: the number of restores that each organisation must have confirmed.</summary>
    internal int EraToConfirm { get; private init; }

    /// <summary>B4: the first epoch from which only restores lead to this one, so that it has the same keys.</summary>
    internal Epoch KeysSince { get; private init; }

    /// <summary>What the next change must name as its predecessor.</summary>
    internal Digest Head => Change?.Digest ?? Cluster.Digest;

    /// <exception cref="ArgumentOutOfRangeException">The witness is not a member.</exception>
    public PublicKey KeyOf(WitnessIndex witness) => Set.Contains(witness)
        ? _keysByIndex[witness.Value]
        : throw new ArgumentOutOfRangeException(nameof(witness), $"Witness {witness} is not a member in epoch {Epoch.Value}.");

    /// <summary>Converts an untrusted number to a witness index. Returns false if there is no such witness.</summary>
    public bool TryMember(int index, out WitnessIndex witness)
    {
        bool known = index >= 0 && index < IndexEnd && Set.Contains(new WitnessIndex(index));
        witness = known ? new WitnessIndex(index) : default;
        return known;
    }

    /// <summary>Returns the index of the witness with this key, or null if there is none.</summary>
    public WitnessIndex? IndexOf(PublicKey key)
    {
        int place = Array.IndexOf(_keys, key);
        return place < 0 ? null : Members[place];
    }

    /// <summary>Returns the committee of this epoch or an earlier one, or null for a later epoch.</summary>
    public Committee? At(Epoch epoch) => epoch == Epoch ? this : epoch.Value < (uint)_earlier.Length ? _earlier[(int)epoch.Value] : null;

    /// <summary>Returns the incarnation counter of a stream that begins at a time, which is given in Unix milliseconds.</summary>
    public ulong CounterAt(long clockMs) => EraStart + (ulong)clockMs;

    /// <summary>Counts the members among these witnesses.</summary>
    public int CountIn(WitnessSet witnesses) => new WitnessSet(witnesses.Bits & Set.Bits).Count;

    /// <summary>Returns the member with the next higher index, or the first member after the last.</summary>
    public WitnessIndex NextAfter(WitnessIndex witness) => Members.FirstOrDefault(member => member > witness, Members[0]);

    /// <summary>Returns the index under which a key is or was a member, or null if it never was one.</summary>
    public WitnessIndex? IndexEverOf(PublicKey key) => _earlier.Append(this).Select(each => each.IndexOf(key)).LastOrDefault(index => index is not null);

    /// <summary>Tells whether this committee or an earlier one has a member with this index.</summary>
    public bool HasUsed(WitnessIndex index) => _earlier.Append(this).Any(each => each.Set.Contains(index));

    /// <summary>E1: verifies the changes in a chain that are new, each against the committee before it.</summary>
    /// <param name="chain">A whole chain, or its last changes. Changes that are known must be the same.</param>
    /// <param name="scheme">Verifies the confirmations.</param>
    /// <param name="newest">The committee of the highest epoch, which is this one if the chain has nothing new.</param>
    /// <param name="reason">Why the chain is refused.</param>
    public bool TryFollow(ReadOnlySpan<byte> chain, ISignatureScheme scheme, [NotNullWhen(true)] out Committee? newest, out RejectReason reason)
    {
        (newest, reason) = (this, RejectReason.None);
        if (Chain.Span.StartsWith(chain) && (chain.IsEmpty || chain.Length == Chain.Length))
        {
            return true;
        }

        if (chain.Length > ChainLengthMax || !Votes.TryParseAll(chain, out IReadOnlyList<Votes>? proofs))
        {
            (newest, reason) = (null, RejectReason.Malformed);
            return false;
        }

        foreach (Votes proof in proofs)
        {
            Committee? known = newest.At(proof.Change.Epoch);
            reason = proof.Change.Cluster != Cluster ? RejectReason.OtherCluster
                : known is not null ? (known.Head == proof.Change.Digest ? RejectReason.None : RejectReason.OtherCommittee)
                : newest.WhyNotCertified(proof, scheme);
            if (reason != RejectReason.None)
            {
                newest = null;
                return false;
            }

            newest = known is null ? newest.After(proof) : newest;
        }

        return true;
    }

    /// <summary>Returns the next committee. The caller has verified the confirmations.</summary>
    internal Committee After(Votes proof) => new(
        Cluster,
        proof.Change.Epoch,
        proof.Change.IsRestore ? Members : [.. proof.Change.Members.Select(member => member.Index)],
        proof.Change.IsRestore ? _keys : [.. proof.Change.Members.Select(member => member.Key)],
        Limits,
        _earlier.Add(this))
    {
        Proof = proof,
        Chain = (byte[])[.. Chain.Span, .. proof.Encode()],
        Restores = proof.Change.IsRestore ? [.. Restores, proof.Change.Epoch] : Restores,
        EraStart = proof.Change.IsRestore ? EraStart + Incarnation.EraLength : EraStart,
        EraToConfirm = proof is { Change.IsRestore: true, Attempt: >= Votes.RestoreAttempt } ? Restores.Count + 1 : EraToConfirm,
        KeysSince = proof.Change.IsRestore ? KeysSince : proof.Change.Epoch,
    };

    /// <summary>B2: tells whether a restore has ended a stream.</summary>
    internal bool HasClosed(Incarnation incarnation) =>
#if PLANTED
        !Planted.Is("restore-closes-nothing") &&
#endif
        incarnation.Counter < EraStart;

    internal bool IsBeforeRestore(Epoch epoch) => At(epoch)?.EraStart < EraStart;

    /// <summary>The highest slot that f + 1 members named, so that a correct one named it or a higher one; null when fewer named any.</summary>
    /// <param name="named">By index; null for whoever named none.</param>
    internal Sequence? HighestOfCorrect(Sequence?[] named) => named.OrderByDescending(sequence => sequence?.Value).ElementAt(Size.FaultyMax);

    private RejectReason WhyNotCertified(Votes proof, ISignatureScheme scheme)
    {
        bool isEnough = proof.Kind == VoteKind.Confirmation && proof.Signatures.Count >= Size.Quorum;
#if PLANTED
        isEnough |= Planted.Is("change-uncertified");
#endif
        return isEnough ? proof.WhyRejected(this, scheme) : RejectReason.UnderQuorum;
    }
}
