using Microsoft.Extensions.Time.Testing;

namespace Bft.Storage.Tests;

public sealed class ClocksTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void A_timeout_follows_its_clock_and_can_be_set_again()
    {
        using CancellationTokenSource timeout = _time.StartTimeout(TimeSpan.FromSeconds(1));
        timeout.CancelAfter(TimeSpan.FromSeconds(3));

        _time.Advance(TimeSpan.FromSeconds(2));
        Assert.False(timeout.IsCancellationRequested);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(timeout.IsCancellationRequested);
    }

    [Fact]
    public void A_timeout_ends_with_its_token_unless_it_is_disposed()
    {
        using CancellationTokenSource caller = new();
        using CancellationTokenSource running = _time.StartTimeout(Timeout.InfiniteTimeSpan, caller.Token);
        CancellationTokenSource disposed = _time.StartTimeout(Timeout.InfiniteTimeSpan, caller.Token);
        disposed.Dispose();

        caller.Cancel();

        Assert.True(running.IsCancellationRequested);
        Assert.False(disposed.IsCancellationRequested);
    }
}
