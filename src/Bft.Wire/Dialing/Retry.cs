using Polly;
using Polly.Retry;

namespace Bft.Wire.Dialing;

/// <summary>The one way to repeat a call that has failed. It ends when the call succeeds or is cancelled.</summary>
internal sealed class Retry(Backoff backoff, TimeProvider time)
{
    /// <summary>Tells whether a later try may succeed. Other failures reach the caller.</summary>
    public required Predicate<Exception> When { get; init; }

    /// <summary>Hears of each failure after which the call is repeated.</summary>
    public Action<Exception>? OnFailed { get; init; }

    private ResiliencePipeline Pipeline => field ??= new ResiliencePipelineBuilder { TimeProvider = time }
        .AddRetry(new RetryStrategyOptions
        {
            MaxRetryAttempts = backoff.RetriesMax,
            DelayGenerator = attempt => ValueTask.FromResult<TimeSpan?>(backoff.DelayAfter(attempt.AttemptNumber)),
            ShouldHandle = attempt => ValueTask.FromResult(attempt.Outcome.Exception is { } failure && When(failure)),
            OnRetry = attempt =>
            {
                // After a cancellation, the delay throws and nothing is repeated.
                if (!attempt.Context.CancellationToken.IsCancellationRequested)
                {
                    OnFailed?.Invoke(attempt.Outcome.Exception!);
                }

                return ValueTask.CompletedTask;
            },
        })
        .Build();

    public Task RunAsync(Func<CancellationToken, Task> call, CancellationToken cancellationToken) =>
        Pipeline.ExecuteAsync(token => new ValueTask(call(token)), cancellationToken).AsTask();

    public Task<T> RunAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken) =>
        Pipeline.ExecuteAsync(token => new ValueTask<T>(call(token)), cancellationToken).AsTask();

    /// <summary>Blocks the thread between the tries.</summary>
    public T Run<T>(Func<T> call, CancellationToken cancellationToken = default) => Pipeline.Execute(_ => call(), cancellationToken);
}
