using Bft.Protocol.Membership;

namespace Bft.Client;

/// <summary>What one witness has answered, or why it has not.</summary>
internal sealed record WitnessAnswer<T>(WitnessIndex Witness, T? Value, string? Problem, bool IsRefusal)
    where T : class;

/// <summary>Asks all witnesses the same, and collects the answers of at least n − f.</summary>
internal static class QuorumCalls
{
    /// <param name="connections">One for each witness.</param>
    /// <param name="size">Of their committee.</param>
    /// <param name="ask">Asks one witness.</param>
    /// <param name="grace">How long the others get after n − f have answered.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public static async Task<List<WitnessAnswer<T>>> AskAsync<T>(
        IReadOnlyList<WitnessConnection> connections, CommitteeSize size,
        Func<WitnessConnection, CancellationToken, Task<WitnessAnswer<T>>> ask,
        TimeSpan grace, CancellationToken cancellationToken)
        where T : class
    {
        using CancellationTokenSource enough = connections[0].Time.StartTimeout(Timeout.InfiniteTimeSpan, cancellationToken);
        (List<WitnessAnswer<T>> answers, List<WitnessAnswer<T>> failures) = ([], []);
        await foreach (Task<WitnessAnswer<T>> call in Task.WhenEach(connections.Select(one => ask(one, enough.Token)))
            .ConfigureAwait(false))
        {
            if (call.IsCanceled)
            {
                continue;
            }

            WitnessAnswer<T> answer = await call.ConfigureAwait(false);
            (answer.Value is null ? failures : answers).Add(answer);
            if (answer.Value is not null && answers.Count == size.Responsive)
            {
                enough.CancelAfter(grace);
            }
        }

        cancellationToken.ThrowIfCancellationRequested();
        return answers.Count >= size.Responsive ? answers : throw new TooFewAnswersException(
            $"Only {answers.Count} of {size.Count} witnesses answered, and {size.Responsive} are needed. "
                + string.Join(' ', failures.OrderBy(failure => failure.Witness.Value)
                    .Select(failure => $"Witness {failure.Witness}: {failure.Problem!.TrimEnd('.')}.")),
            answers.Count,
            failures.Count(failure => failure.IsRefusal) >= size.OneCorrect);
    }
}
