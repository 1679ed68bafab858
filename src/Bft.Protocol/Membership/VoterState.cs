using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>E2, E3: what a member says about its own part in the vote. It is not signed, so nobody passes it on.</summary>
internal sealed class VoterState
{
    private const int Length = 4 + 4 + Digest.Length + 4 + Digest.Length + ApprovalTerms.Length + 8;

    /// <summary>The member's present epoch.</summary>
    public Epoch Epoch { get; init; }

    /// <summary>The member never votes again in this attempt or a lower one.</summary>
    public uint EndedAttempt { get; init; }

    /// <summary>The digest of the change to which its confirmation binds the member, if any.</summary>
    public Digest? BoundTo { get; init; }

    /// <summary>The attempt of the member's latest approval, or 0.</summary>
    public uint ApprovedAttempt { get; init; }

    /// <summary>The digest of the change in that approval.</summary>
    public Digest ApprovedChange { get; init; }

    /// <summary>The terms of that approval, or null if there is none.</summary>
    public ApprovalTerms? Terms { get; init; }

    /// <summary>The proposed members that are not ready, while the member waits to confirm (E4).</summary>
    public WitnessSet Unready { get; init; }

    /// <summary>Returns the terms on which the member has approved a proposal, or null if its latest approval is another.</summary>
    public ApprovalTerms? TermsOf(Votes proposal)
    {
        ArgumentNullException.ThrowIfNull(proposal);
        return ApprovedAttempt == proposal.Attempt && ApprovedChange == proposal.Change.Digest ? Terms : null;
    }

    internal static VoterState Read(ref StatementReader reader)
    {
        (Epoch epoch, uint ended, Digest bound) = (new(reader.U32()), reader.U32(), reader.Digest());
        (uint attempt, Digest change, ApprovalTerms terms) = (reader.U32(), reader.Digest(), ApprovalTerms.Read(ref reader));
        return new VoterState
        {
            Epoch = epoch,
            EndedAttempt = ended,
            BoundTo = bound == default ? null : bound,
            ApprovedAttempt = attempt,
            ApprovedChange = change,
            Terms = attempt == 0 ? null : terms,
            Unready = new WitnessSet(reader.U64()),
        };
    }

    internal byte[] Encode()
    {
        byte[] bytes = new byte[Length];
        StatementWriter writer = new(bytes);
        writer.U32(Epoch.Value);
        writer.U32(EndedAttempt);
        writer.Digest(BoundTo ?? default);
        writer.U32(ApprovedAttempt);
        writer.Digest(ApprovedChange);
        (Terms ?? new ApprovalTerms(0)).Write(ref writer);
        writer.U64(Unready.Bits);
        return bytes;
    }
}
