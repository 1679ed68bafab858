using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>What a member says about a change. The numeric values are part of what it signs.</summary>
public enum VoteKind : byte
{
    /// <summary>The member's operator agrees to the change (E2).</summary>
    Approval = 1,

    /// <summary>The member has seen a quorum of approvals (E3).</summary>
    Confirmation = 2,

    /// <summary>The holder of a proposed key shows that it has the key (E4). This counts in no threshold.</summary>
    Possession = 3,
}

/// <summary>Votes of one kind for one change in one attempt. Without signatures, it is a proposal.</summary>
/// <param name="Change">The change.</param>
/// <param name="Kind">What the votes say.</param>
/// <param name="Attempt">The attempt, from 1. A vote that splits is repeated in a higher attempt.</param>
/// <param name="Signatures">The voters and their signatures, in index order. They are not verified yet.</param>
public sealed record Votes(CommitteeChange Change, VoteKind Kind, uint Attempt, IReadOnlyList<(WitnessIndex Witness, Signature Signature)> Signatures)
{
    /// <summary>B8: the attempt in which operators declare a restore. After one of attempt 1, no organisation waits.</summary>
    internal const uint RestoreAttempt = 2;

    private const int StatementLength = StatementTag.Length + (2 * Digest.Length) + 4 + 1 + 1;

    /// <summary>Creates the proposal that operators approve.</summary>
    public static Votes Propose(CommitteeChange change, uint attempt) => new(change, VoteKind.Approval, attempt, []);

    /// <summary>Parses encoded votes that follow one another, as in a chain.</summary>
    public static bool TryParseAll(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out IReadOnlyList<Votes>? all)
    {
        StatementReader reader = new(bytes);
        List<Votes> read = [];
        while (!reader.IsComplete && Read(ref reader) is { } votes)
        {
            read.Add(votes);
        }

        all = reader.IsComplete ? read : null;
        return all is not null;
    }

    /// <summary>Returns one witness's vote of this kind, in this attempt, for this change.</summary>
    public Votes SignedBy(WitnessIndex witness, ISigner signer)
    {
        ArgumentNullException.ThrowIfNull(signer);
        return this with { Signatures = [(witness, signer.Sign(StatementOf(witness)))] };
    }

    /// <summary>Tells whether these votes hold a valid signature of a witness under a key.</summary>
    public bool IsSignedBy(WitnessIndex witness, PublicKey key, ISignatureScheme scheme) =>
        Signatures.Any(vote => vote.Witness == witness && scheme.Verify(key, StatementOf(witness), vote.Signature));

    /// <summary>Checks that the change can follow a committee, and that its members signed every vote.</summary>
    internal bool TryVerify(Committee committee, ISignatureScheme scheme, [NotNullWhen(true)] out VerifiedVotes? verified, out RejectReason reason)
    {
        ArgumentNullException.ThrowIfNull(committee);
        reason = Kind == VoteKind.Possession || Change.IsRestore ? RejectReason.Malformed : WhyRejected(committee, scheme);
        verified = reason == RejectReason.None ? new VerifiedVotes(this) : null;
        return verified is not null;
    }

    /// <summary>E2: returns the genuine votes among these, or null if there are none. A forged vote spoils no other.</summary>
    /// <param name="committee">The committee that votes.</param>
    /// <param name="scheme">Verifies the signatures.</param>
    /// <param name="reason">Why something was left out, or <see cref="RejectReason.None"/>.</param>
    internal VerifiedVotes? KeepValid(Committee committee, ISignatureScheme scheme, out RejectReason reason)
    {
        if (!(this with { Signatures = [] }).TryVerify(committee, scheme, out _, out reason))
        {
            return null;
        }

        Votes valid = this with
        {
            Signatures = [.. Signatures.Where(vote => committee.Set.Contains(vote.Witness)
                && scheme.Verify(committee.KeyOf(vote.Witness), StatementOf(vote.Witness), vote.Signature)).DistinctBy(vote => vote.Witness)],
        };
        reason = valid.Signatures.Count < Signatures.Count ? RejectReason.BadSignature : RejectReason.None;
#if PLANTED
        valid = reason != RejectReason.None && Planted.Is("forged-vote-spoils-others") ? valid with { Signatures = [] } : valid;
#endif
        return valid.Signatures.Count > 0 ? new VerifiedVotes(valid) : null;
    }

    /// <summary>E4: tells whether the signatures hold a witness's proof that it has the key which the change gives it.</summary>
    public bool ProvesPossession(WitnessIndex witness, ISignatureScheme scheme) =>
        Change.Members.FirstOrDefault(member => member.Index == witness) is { } proposed
        && (this with { Kind = VoteKind.Possession }).IsSignedBy(witness, proposed.Key, scheme);

    public byte[] Encode()
    {
        byte[] bytes = new byte[LengthOf(Change, Signatures.Count)];
        StatementWriter writer = new(bytes);
        writer.Bytes(Change.Bytes.Span);
        writer.U8((int)Kind);
        writer.U32(Attempt);
        writer.U8(Signatures.Count);
        foreach ((WitnessIndex witness, Signature signature) in Signatures)
        {
            writer.U8(witness.Value);
            writer.Signature(signature);
        }

        return bytes;
    }

    /// <summary>E4: returns a witness's proof of possession, which has no signature if the witness lacks the proposed key.</summary>
    public Votes WithPossession(WitnessIndex witness, Func<PublicKey, ISigner?> signerOf)
    {
        ArgumentNullException.ThrowIfNull(signerOf);
        Votes unsigned = this with { Kind = VoteKind.Possession, Signatures = [] };
        return Change.Members.FirstOrDefault(member => member.Index == witness) is { } proposed && signerOf(proposed.Key) is { } signer
            ? unsigned.SignedBy(witness, signer)
            : unsigned;
    }

    internal static int LengthOf(CommitteeChange change, int signatures) => change.Bytes.Length + 1 + 4 + 1 + (signatures * (1 + Signature.Length));

    internal RejectReason WhyRejected(Committee committee, ISignatureScheme scheme) =>
        Change.Cluster != committee.Cluster ? RejectReason.OtherCluster
        : Change.Epoch.Value != committee.Epoch.Value + 1 ? RejectReason.OtherEpoch
        : Change.WhyNotInChain(committee) is not null ? RejectReason.OtherCommittee
        : Signatures.DistinctBy(vote => vote.Witness).Count() < Signatures.Count ? RejectReason.DuplicateWitness
        : Signatures.Any(vote => !committee.Set.Contains(vote.Witness)) ? RejectReason.UnknownWitness
        : Signatures.Any(vote => !IsSignedBy(vote.Witness, committee.KeyOf(vote.Witness), scheme)) ? RejectReason.BadSignature
        : RejectReason.None;

    private static Votes? Read(ref StatementReader reader)
    {
        CommitteeChange? change = CommitteeChange.Read(ref reader);
        (VoteKind kind, uint attempt, int count) = ((VoteKind)reader.U8(), reader.U32(), reader.U8());
        reader.Require(kind is >= VoteKind.Approval and <= VoteKind.Possession && attempt > 0);
        List<(WitnessIndex Witness, Signature Signature)> signatures = [];
        while (signatures.Count < count && !reader.IsFailed)
        {
            signatures.Add((reader.Witness(), reader.Signature()));
            reader.Require(signatures.Count == 1 || signatures[^2].Witness < signatures[^1].Witness);
        }

        return reader.IsFailed ? null : new Votes(change!, kind, attempt, signatures);
    }

    private byte[] StatementOf(WitnessIndex witness)
    {
        byte[] bytes = new byte[StatementLength];
        StatementWriter writer = new(bytes);
        writer.Tag(StatementTag.Vote);
        writer.Digest(Change.Cluster.Digest);
        writer.Digest(Change.Digest);
        writer.U32(Attempt);
        writer.U8(witness.Value);
        writer.U8((int)Kind);
        return bytes;
    }
}

/// <summary>Votes whose signatures were verified. Only <see cref="Membership.Votes"/> creates them.</summary>
internal sealed class VerifiedVotes
{
    internal VerifiedVotes(Votes votes) => Votes = votes;

    public Votes Votes { get; }
}
