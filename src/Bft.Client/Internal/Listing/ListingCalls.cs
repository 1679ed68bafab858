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
        using CancellationTokenSource enough = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<ListingFrame> listings = [];
        List<Answer> failures = [];
        await foreach (Task<Answer> call in Task.WhenEach(connections.Select(one => AskAsync(one, query, enough.Token))).ConfigureAwait(false))
        {
            if (call.IsCanceled)
            {
                continue;
            }

            Answer answer = await call.ConfigureAwait(false);
            if (answer.Listing is null)
            {
                failures.Add(answer);
                continue;
            }

            listings.Add(answer.Listing);
            if (listings.Count == size.Responsive)
            {
                enough.CancelAfter(Grace);
            }
        }

        cancellationToken.ThrowIfCancellationRequested();
        return listings.Count >= size.Responsive
            ? listings
            : throw new TooFewAnswersException(
                $"Only {listings.Count} of {size.Count} witnesses answered, and {size.Responsive} are needed. "
                + string.Join(' ', failures.OrderBy(failure => failure.Witness.Value)
                    .Select(failure => $"Witness {failure.Witness}: {failure.Problem!.TrimEnd('.')}.")),
                listings.Count,
                failures.Count(failure => failure.IsRefusal) >= size.OneCorrect);
    }

    private async Task<Answer> AskAsync(WitnessConnection connection, QueryFrame query, CancellationToken cancellationToken)
    {
        ListingFrame? listing = null;
        (string? problem, bool isRefusal) = await Question.AskAsync(
            connection,
            async (route, limit) =>
            {
                try
                {
                    listing = await ReadAsync(route, query, limit).ConfigureAwait(false);
                    return listing is null ? "The witness's list is malformed, incomplete or too long." : null;
                }
                catch (RpcException error) when (error.StatusCode == StatusCode.Unimplemented)
                {
                    return "The witness is too old to list topics. Upgrade it.";
                }
            },
            cancellationToken).ConfigureAwait(false);
        return new Answer(connection.Witness, listing, problem, isRefusal);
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

    private sealed record Answer(WitnessIndex Witness, ListingFrame? Listing, string? Problem, bool IsRefusal);
}
