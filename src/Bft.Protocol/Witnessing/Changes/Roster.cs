using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Protocol.Witnessing;

/// <summary>The newest committee that a witness knows, and the witness's own place in it.</summary>
internal sealed class Roster
{
    private readonly ISigner _firstKey;

    public Roster(Committee committee, WitnessIndex self, ISigner signer)
    {
        (Self, _firstKey) = (self, signer);
        Committee = committee;
        MoveTo(committee);
    }

    public Committee Committee { get; private set; }

    public WitnessIndex Self { get; }

    /// <summary>Signs with this witness's key in the committee. It is null for a follower and for a witness that has left.</summary>
    public ISigner? Signer { get; private set; }

    public bool IsMember => Signer is not null;

    public bool HasLeft { get; private set; }

    /// <summary>The peers to fetch from, in the order of their turns.</summary>
    public IReadOnlyList<WitnessIndex> Sources { get; private set; } = [];

    /// <summary>Finds the signer of another key that this witness has.</summary>
    public Func<PublicKey, ISigner?>? OtherKeys { get; set; }

    /// <summary>E4: finds the key of a listed follower. It is null under a host that checks no readiness.</summary>
    public Func<WitnessIndex, PublicKey?>? FollowerKeys { get; set; }

    public bool IsFollower(CommitteeMember proposed) => FollowerKeys?.Invoke(proposed.Index) == proposed.Key;

    /// <summary>Returns the signer of a key of this witness, or null if it has no such key.</summary>
    public ISigner? SignerOf(PublicKey key) => key == _firstKey.PublicKey ? _firstKey : OtherKeys?.Invoke(key);

    public void MoveTo(Committee committee)
    {
        Committee = committee;
        HasLeft = !committee.Set.Contains(Self) && committee.HasUsed(Self);
        Signer = committee.Set.Contains(Self) ? SignerOf(committee.KeyOf(Self)) : null;
#if PLANTED
        Signer ??= Planted.Is("follower-acks") && !committee.HasUsed(Self) ? _firstKey : null;
#endif
        FetchAlsoFrom(WitnessSet.Empty);
    }

    /// <summary>Adds leaving witnesses to the sources. A witness that has left fetches from nobody.</summary>
    public void FetchAlsoFrom(WitnessSet leavers)
    {
        WitnessSet sources = HasLeft ? WitnessSet.Empty : new(Committee.Set.Bits | leavers.Bits);
        Sources = [.. Enumerable.Range(1, CommitteeSize.Max - 1)
            .Select(step => new WitnessIndex((Self.Value + step) % CommitteeSize.Max))
            .Where(sources.Contains)];
    }

    /// <summary>E12, B3: tells whether a witness must remember what it signed in an epoch.</summary>
    public bool MustRemember(WitnessIndex witness, Model.Epoch epoch)
    {
#if PLANTED
        if (Planted.Is("retired-key-silences"))
        {
            return true;
        }

        epoch = Planted.Is("restore-silences") && Committee.IsBeforeRestore(epoch) ? Committee.Epoch : epoch;
#endif
        return epoch == Committee.Epoch || (!Committee.IsBeforeRestore(epoch)
            && Committee.Set.Contains(witness) && Committee.At(epoch)?.IndexOf(Committee.KeyOf(witness)) == witness);
    }
}
