using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Storage;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Answers the one request of a Committee call: for a report, or from the operator for an approval.</summary>
internal sealed class CommitteeCall(NodeIdentity identity, BatchStore store, CoreMailbox core)
{
    /// <exception cref="RpcException">The request is malformed, or the caller may not make it.</exception>
    public async Task<CommitteeReport> AnswerAsync(IStatusRequest? request, Session session, CancellationToken cancellationToken)
    {
        CommitteeMessage? message = request is CommitteeFrame frame && CommitteeMessage.TryParse(identity.Committee.Cluster, frame.Message.Span, out CommitteeMessage? parsed)
            ? parsed
            : null;
        return message switch
        {
            ReportRequest { Proposal: var proposal } => WithPossession(await ReportAsync(null, cancellationToken), proposal),
            ApprovalRequest when identity.SignerOf(session.Client) is null =>
                throw new RpcException(new Status(StatusCode.PermissionDenied, "Only this witness's own key may tell it to approve a change.")),
            ApprovalRequest { Proposal: var proposal } => CommitteeFiles.WhyInvalid(proposal.Change, identity.Committee) is { } why
                ? await ReportAsync(null, cancellationToken) with { Refusal = why }
                : await ReportAsync(proposal, cancellationToken),
            _ => throw new RpcException(new Status(StatusCode.InvalidArgument, "The first message after the welcome must ask for a report or an approval.")),
        };
    }

    private async Task<CommitteeReport> ReportAsync(Votes? approved, CancellationToken cancellationToken)
    {
        TaskCompletionSource<CommitteeReport> report = new(TaskCreationOptions.RunContinuationsAsynchronously);
        core.Post(new ReportInput(approved, report.SetResult));
        return await report.Task.WaitAsync(cancellationToken) with { StoredBatches = store.Streams.Sum(log => (long)log.End.Value) };
    }

    /// <summary>E4: shows that this witness has the key that the proposal gives it.</summary>
    private CommitteeReport WithPossession(CommitteeReport report, Votes? proposal) =>
        proposal?.Change.Members.FirstOrDefault(member => member.Index == identity.Index) is { } own && identity.SignerOf(own.Key) is { } signer
            ? report with { Votes = [.. report.Votes, (proposal with { Kind = VoteKind.Possession }).SignedBy(own.Index, signer)] }
            : report;
}
