using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Serves list calls. Answers are computed one frame at a time, so all callers together use at most one core.</summary>
#pragma warning disable CA1001 // A semaphore holds nothing unless its wait handle is used.
internal sealed class ListCall(Catalog catalog, TimeSpan queryTimeout)
#pragma warning restore CA1001
{
    private readonly SemaphoreSlim _turn = new(1);

    /// <exception cref="RpcException">The query is malformed or late, or the caller may not read its topic.</exception>
    public async Task RunAsync(
        IAsyncStreamReader<IListRequest> requests, RangeWriter<IListReply> writer, NodeIdentity identity, AuthenticatedCaller session,
        CancellationToken cancellationToken)
    {
        QueryFrame query = await QueryAsync(requests, cancellationToken);
        bool MayRead(Topic topic) => session.Peer is not null || identity.Cluster.MayList(topic, session.Client);
        if (query.Topic is { } asked && !MayRead(asked))
        {
            throw new RpcException(new Status(StatusCode.PermissionDenied, "The topic's policy does not allow this client to read."));
        }

        IEnumerator<ListingFrame>? frames = null;
        for (bool isLast = false; !isLast;)
        {
            await _turn.WaitAsync(cancellationToken);
            try
            {
                frames ??= catalog.Answer(query, MayRead).GetEnumerator();
                isLast = !frames.MoveNext() || frames.Current.IsLast;
            }
            finally
            {
                _turn.Release();
            }

            await writer.WriteAsync(frames.Current);
        }
    }

    private async Task<QueryFrame> QueryAsync(IAsyncStreamReader<IListRequest> requests, CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(queryTimeout);
        IListRequest? first = await requests.MoveNext(limit.Token) ? requests.Current : null;
        return first as QueryFrame ?? throw new RpcException(new Status(
            StatusCode.InvalidArgument, (first as MalformedFrame)?.Sentence ?? "The first message after the welcome must be a query."));
    }
}
