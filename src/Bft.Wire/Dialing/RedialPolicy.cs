using Polly;
using Polly.Retry;

namespace Bft.Wire.Dialing;

/// <summary>How clients and witnesses dial again: without end, and with an exponential back-off with jitter.</summary>
internal static class RedialPolicy
{
    public const int FirstDelayMs = 50;
    public const int DelayMaxMs = 2_000;

    /// <summary>A session that lasted this long was a good one, and the back-off begins anew after it.</summary>
    public const int GoodSessionMs = 5_000;

    /// <summary>Returns a pipeline that repeats a call after the given failures, until the call is cancelled.</summary>
    public static ResiliencePipeline Create(Predicate<Exception> isRetried, TimeProvider time) =>
        new ResiliencePipelineBuilder { TimeProvider = time }
            .AddRetry(new RetryStrategyOptions
            {
                MaxRetryAttempts = int.MaxValue,

                // Polly applies MaxDelay after its jitter, so all parties would dial in step during a long outage.
                DelayGenerator = attempt => ValueTask.FromResult<TimeSpan?>(TimeSpan.FromMilliseconds(
                    Math.Min(DelayMaxMs, FirstDelayMs << Math.Min(attempt.AttemptNumber, 16)) * (1 - (Random.Shared.NextDouble() / 2)))),
                ShouldHandle = attempt => ValueTask.FromResult(
                    attempt.Outcome.Exception is { } failure && isRetried(failure) && !attempt.Context.CancellationToken.IsCancellationRequested),
            })
            .Build();
}
