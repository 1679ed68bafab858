using Bft.Protocol.Membership;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Client;

/// <summary>Sends one query to all witnesses, and collects the answers of at least n − f.</summary>
internal sealed class ListingCalls(IReadOnlyList<WitnessConnection> connections, SessionOpener session, CommitteeSize size)
{
    /// <summary>The remaining witnesses get this long, because more answers make the figures more current.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(100);

    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public async Task<IReadOnlyList<ListingFrame>> AskAsync(QueryFrame query, CancellationToken cancellationToken)
    {
        List<WitnessAnswer<ListingFrame>> answers = await QuorumCalls
            .AskAsync(connections, size, (one, enough) => AskAsync(one, query, enough), Grace, cancellationToken)
            .ConfigureAwait(false);
        return [.. answers.Select(answer => answer.Value!)];
    }

    /// <summary>H1: collects heads. An answer counts only if <paramref name="verify"/> returns one for it.</summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses sent a valid head.</exception>
    public async Task<T[]> AskForHeadsAsync<T>(
        QueryFrame query, Func<WitnessIndex, ListingFrame, T?> verify, TimeSpan grace, CancellationToken cancellationToken)
        where T : class
    {
        List<WitnessAnswer<T>> answers =
            await QuorumCalls.AskAsync(connections, size, AskOneAsync, grace, cancellationToken).ConfigureAwait(false);
        return [.. answers.Select(answer => answer.Value!)];

        async Task<WitnessAnswer<T>> AskOneAsync(WitnessConnection connection, CancellationToken enough)
        {
            WitnessAnswer<ListingFrame> answer = await AskAsync(connection, query, enough).ConfigureAwait(false);
            string problem = answer.Problem ?? "Its head is missing, invalid or out of date.";
            T? head = answer.Value is null ? null : verify(answer.Witness, answer.Value);
            return new WitnessAnswer<T>(answer.Witness, head, problem, answer.IsRefusal);
        }
    }

    private async Task<WitnessAnswer<ListingFrame>> AskAsync(
        WitnessConnection connection, QueryFrame query, CancellationToken cancellationToken)
    {
        ListingFrame? listing = null;
        (string? problem, bool isRefusal) = await Question.AskAsync(
            connection,
            async (route, limit) =>
            {
                listing = await ReadAsync(route, query, limit).ConfigureAwait(false);
                return listing is null ? "The witness's list is malformed, incomplete or too long." : null;
            },
            cancellationToken).ConfigureAwait(false);
        return new WitnessAnswer<ListingFrame>(connection.Witness, listing, problem, isRefusal);
    }

    private async Task<ListingFrame?> ReadAsync(Route route, QueryFrame query, CancellationToken cancellationToken)
    {
        using AsyncDuplexStreamingCall<IListRequest, IListReply> call = route.Client.List(new CallOptions(cancellationToken: cancellationToken));
        await session.OpenAsync(call, route, cancellationToken).ConfigureAwait(false);
        await call.RequestStream.WriteAsync(query, cancellationToken).ConfigureAwait(false);

        // A witness tracks a call for 5 s after its answer unless the client has closed its side.
        await call.RequestStream.CompleteAsync().ConfigureAwait(false);
        ListingParts parts = new(query);
        while (await call.ResponseStream.MoveNext(cancellationToken).ConfigureAwait(false) && parts.TryAdd(call.ResponseStream.Current))
        {
            if (parts.Whole is { } whole)
            {
                return whole;
            }
        }

        return null;
    }
}
