using System.Collections.Concurrent;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Serves list calls. Answers are computed one frame at a time, so all callers together use at most one core.</summary>
#pragma warning disable CA1001 // A semaphore holds nothing unless its wait handle is used.
internal sealed class ListCall(Catalog catalog, BatchStore store, ConsumerPositions consumers, CoreMailbox core, TimeSpan queryTimeout, TimeProvider time)
#pragma warning restore CA1001
{
    private readonly SemaphoreSlim _permit = new(1);
    private readonly ConcurrentDictionary<object, SemaphoreSlim> _askers = new(); // bound: the keys that have had a right

    /// <exception cref="RpcException">The query is malformed or late, or the caller may not read its topic.</exception>
    public async Task RunAsync(
        IAsyncStreamReader<IListRequest> requests, RangeWriter<IListReply> writer, NodeIdentity identity, AuthenticatedCaller session,
        CancellationToken cancellationToken)
    {
        QueryFrame query = await QueryAsync(requests, cancellationToken);
        bool MayRead(Topic topic) => session.Peer is not null || identity.Cluster.RulesOf(topic).MayList(session.Client);
        if (query.Topic is { } asked && !MayRead(asked) && !IsForOwnStream(query, session.Client, identity))
        {
            throw new RpcException(new Status(StatusCode.PermissionDenied, "The topic's policy does not allow this client to read."));
        }

        bool isReport = query is { Topic: not null, Consumer: not null, DoneGeneration: not null };
        if (!isReport && query is not { Topic: not null, HeadNonce: not null })
        {
            await WriteAsync(() => catalog.Answer(query, MayRead), writer, cancellationToken);
            return;
        }

        // H1, U2: a head or report costs time and memory for each stream, so each party gets one at a time.
        SemaphoreSlim own = _askers.GetOrAdd((object?)identity.Parties.Of(session.Client) ?? session.Client, static _ => new(1));
        await own.WaitAsync(cancellationToken);
        try
        {
            if (isReport)
            {
                DoneInput done = new(consumers, query, session.Client);
                core.Post(done);
                await done.Taken.WaitAsync(cancellationToken);
                await writer.WriteAsync(new ListingFrame([], [], IsLast: true));
                return;
            }

            HeadInput head = new(query, store, catalog, () => identity.Cluster, () => time.WallMs);
            core.Post(head);
            await head.Copied.WaitAsync(cancellationToken);
            await WriteAsync(head.Sign, writer, cancellationToken);
        }
        finally
        {
            own.Release();
        }
    }

    private bool IsForOwnStream(QueryFrame query, PublicKey asker, NodeIdentity identity) =>
        query is { Topic: { } topic, HeadNonce: not null, HeadStream: { } stream } && identity.Cluster.MayPublish(topic, asker)
        && store.TryFind(stream, out StreamLog? log) && log.Header.Publisher == asker;

    private async Task WriteAsync(
        Func<IEnumerable<ListingFrame>> answer, RangeWriter<IListReply> writer, CancellationToken cancellationToken)
    {
        IEnumerator<ListingFrame>? frames = null;
        for (bool isLast = false; !isLast;)
        {
            await _permit.WaitAsync(cancellationToken);
            try
            {
                frames ??= answer().GetEnumerator();
                isLast = !frames.MoveNext() || frames.Current.IsLast;
            }
            finally
            {
                _permit.Release();
            }

            await writer.WriteAsync(frames.Current);
        }
    }

    private async Task<QueryFrame> QueryAsync(IAsyncStreamReader<IListRequest> requests, CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = time.StartTimeout(queryTimeout, cancellationToken);
        IListRequest? first = await requests.MoveNext(limit.Token) ? requests.Current : null;
        return first as QueryFrame ?? throw new RpcException(new Status(
            StatusCode.InvalidArgument, (first as MalformedFrame)?.Sentence ?? "The first message after the welcome must be a query."));
    }
}
