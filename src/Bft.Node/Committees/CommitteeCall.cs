using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Answers the one request of a Committee call: for a report, or from the operator for an approval or a cancellation.</summary>
internal sealed class CommitteeCall(NodeIdentity identity, BatchStore store, CoreMailbox core)
{
    /// <exception cref="RpcException">The request is malformed, or the caller may not make it.</exception>
    public async Task<CommitteeReport> AnswerAsync(IStatusRequest? request, AuthenticatedCaller session, CancellationToken cancellationToken)
    {
        CommitteeMessage? message = request is CommitteeFrame frame && frame.TryParse(identity.Committee.Cluster, out CommitteeMessage? parsed)
            ? parsed
            : null;
        return message switch
        {
            ReportRequest { Proposal: var proposal } => WithPossession(await ReportAsync(null, cancellationToken), proposal),
            ApprovalRequest or CancelRequest when identity.SignerOf(session.Client) is null =>
                throw new RpcException(new Status(StatusCode.PermissionDenied, "Only this witness's own key may tell it to approve or cancel a change.")),
            ApprovalRequest { Proposal: var proposal } => CommitteeFiles.WhyInvalid(proposal.Change, identity.Committee) is { } why
                ? await ReportAsync(null, cancellationToken) with { Refusal = why }
                : await ReportAsync(message, cancellationToken),
            CancelRequest => await ReportAsync(message, cancellationToken),
            _ => throw new RpcException(new Status(
                StatusCode.InvalidArgument, "The first message after the welcome must ask for a report, an approval or a cancellation.")),
        };
    }

    private async Task<CommitteeReport> ReportAsync(CommitteeMessage? command, CancellationToken cancellationToken)
    {
        TaskCompletionSource<CommitteeReport> report = new(TaskCreationOptions.RunContinuationsAsynchronously);
        core.Post(new ReportInput(command, report.SetResult));
        return await report.Task.WaitAsync(cancellationToken) with { StoredBatches = store.Streams.Sum(log => (long)log.End.Value) };
    }

    /// <summary>E4: shows that this witness has the key that the proposal gives it.</summary>
    private CommitteeReport WithPossession(CommitteeReport report, Votes? proposal) =>
        proposal?.WithPossession(identity.Index, identity.SignerOf) is { Signatures: [_] } proof
            ? report with { Votes = [.. report.Votes, proof] }
            : report;
}
