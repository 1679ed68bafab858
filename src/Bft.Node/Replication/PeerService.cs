using Bft.Crypto;
using Bft.Wire;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Node;

/// <summary>The call that other witnesses make.</summary>
internal sealed class PeerService(
    NodeIdentity identity, EdgeLimits limits, Sessions sessions, BatchStore store, CoreMailbox core, ByteBudget input,
    PeerLinks peers, RecordCounts recorded, NodeLifetime lifetime) : PeerServiceBase
{
    public override Task Exchange(IAsyncStreamReader<IExchangeRequest> requestStream, IServerStreamWriter<IExchangeReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(over => ExchangeAsync(requestStream, responseStream, context, over), context.CancellationToken);

    private async Task ExchangeAsync(
        IAsyncStreamReader<IExchangeRequest> requests, IServerStreamWriter<IExchangeReply> replies, ServerCallContext context, CancellationToken over)
    {
        AuthenticatedCaller session = await sessions.OpenAsync(requests, replies, isForPeers: true, context, over);
        PeerLink link = peers.Of(session.Peer!.Value) ?? throw new RpcException(new Status(StatusCode.PermissionDenied,
            session.Peer == identity.Index
                ? "The caller uses this witness's own key. Check the witnesses' addresses in cluster.yaml."
                : "Neither the caller nor this witness is a member of the committee."));
        ByteBudget budget = new(limits.InputBytesPerCallMax, input);
        ExchangeValidator validator = new(session.Cluster!.Committee, identity.Index, link.Peer, store, new CountedSignatures(RememberedSignatures.Instance))
        {
            IsClient = key => identity.Cluster.ClientOf(key) is not null,
            Standing = session.Cluster.WitnessOf(session.Client)!.Value.Standing,
            Reply = message => Tell(CommitteeFrame.From(message)),
        };
        await new ExchangeCall(validator, core, budget, link.Allowance, Heard).ReadAllAsync(requests, over);

        void Tell(CommitteeFrame frame) => peers.Post(link.Peer, frame, FrameBytes.Of(frame));

        void Heard()
        {
            link.Heard();
            link.OnRecorded(recorded.Batches);
        }
    }
}
