using Bft.Wire.Dialing;
using Microsoft.Extensions.Time.Testing;

namespace Bft.Wire.Tests.Dialing;

public sealed class RetryTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task A_call_is_repeated_until_it_succeeds_and_each_failure_is_reported()
    {
        List<string> reported = [];
        Retry retry = new(Backoff.Dialing, _time) { When = error => error is IOException, OnFailed = error => reported.Add(error.Message) };
        int calls = 0;

        Task<int> result = retry.RunAsync(_ => ++calls < 3 ? throw new IOException($"call {calls}") : Task.FromResult(calls), default);
        Assert.Equal(1, calls);
        await AdvanceUntilAsync(result);

        Assert.Equal(3, await result);
        Assert.Equal(["call 1", "call 2"], reported);
    }

    [Fact]
    public async Task Another_failure_and_the_last_allowed_one_reach_the_caller()
    {
        Retry retry = new(new Backoff(10, 10, RetriesMax: 2), _time) { When = error => error is IOException };
        int calls = 0;

        await Assert.ThrowsAsync<FormatException>(() => retry.RunAsync(_ => throw new FormatException(), default));
        Task failing = retry.RunAsync(_ => throw new IOException($"call {++calls}"), default);
        await AdvanceUntilAsync(failing);

        Assert.Equal("call 3", (await Assert.ThrowsAsync<IOException>(() => failing)).Message);
    }

    [Fact]
    public async Task Cancelling_ends_the_delay()
    {
        using CancellationTokenSource stop = new();
        Task failing = new Retry(Backoff.Dialing, _time) { When = _ => true }.RunAsync(_ => throw new IOException(), stop.Token);

        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => failing);
    }

    [Fact]
    public async Task A_try_that_fails_after_the_cancellation_counts_as_cancelled_and_is_not_reported()
    {
        using CancellationTokenSource stop = new();
        TaskCompletionSource call = new();
        List<Exception> reported = [];
        Retry retry = new(Backoff.Dialing, _time) { When = error => error is IOException, OnFailed = reported.Add };
        Task failing = retry.RunAsync(_ => call.Task, stop.Token);

        await stop.CancelAsync();
        call.SetException(new IOException());

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => failing);
        Assert.Empty(reported);
    }

    [Fact]
    public void The_longest_delay_still_varies()
    {
        double[] delays = [.. Enumerable.Range(100, 50).Select(retries => Backoff.Dialing.DelayAfter(retries).TotalMilliseconds)];

        Assert.All(delays, delay => Assert.InRange(delay, 1_000, 2_000));
        Assert.True(delays.Distinct().Count() > 1);
    }

    private async Task AdvanceUntilAsync(Task task)
    {
        while (!task.IsCompleted)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            await Task.Yield();
        }
    }
}
