using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Client;

/// <summary>A proposal that has passed <see cref="CommitteeAdmin.CheckAsync"/>. Nothing is approved yet.</summary>
public sealed class CheckedProposal
{
    private readonly CommitteeAdmin _admin;
    private readonly WitnessEntry _own;
    private readonly ApprovalRequest _request;

    internal CheckedProposal(CommitteeAdmin admin, WitnessEntry own, ApprovalRequest request, string[] warnings) =>
        (_admin, _own, _request, Warnings) = (admin, own, request, warnings);

    /// <summary>Sentences about witnesses that do not keep the change from being approved, but need attention.</summary>
    public IReadOnlyList<string> Warnings { get; }

    /// <summary>Has the operator's witness vote for the proposal. It is safe to call this again.</summary>
    /// <returns>
    /// How many approvals that witness knows of, and the terms that it has recorded. A repeat never makes an approval last
    /// longer.
    /// </returns>
    /// <exception cref="CommitteeException">The witness did not answer, or refused.</exception>
    public async Task<(int Approvals, ApprovalTerms? Terms)> ApproveAsync(CancellationToken cancellationToken = default)
    {
        Votes proposal = _request.Proposal;
        CommitteeReport report = (await _admin.AskAsync(_own, _request, cancellationToken).ConfigureAwait(false)).RequireReport();
        int approvals = report.Votes
            .Where(votes => (votes.Kind, votes.Attempt, votes.Change.Digest) == (VoteKind.Approval, proposal.Attempt, proposal.Change.Digest))
            .SelectMany(votes => votes.Signatures.Select(vote => vote.Witness)).Append(_own.Index).Distinct().Count();
        return (approvals, report.Voter?.TermsOf(proposal));
    }
}
