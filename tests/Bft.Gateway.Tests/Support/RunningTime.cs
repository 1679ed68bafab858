using Microsoft.Extensions.Time.Testing;

namespace Bft.Gateway.Tests;

/// <summary>Keeps a fake clock running, because a gateway with real witnesses needs its timers. A test may advance it further.</summary>
internal sealed class RunningTime : IAsyncDisposable
{
    private readonly PeriodicTimer _ticks = new(TimeSpan.FromMilliseconds(5));
    private readonly Task _running;

    public RunningTime() => _running = Task.Run(RunAsync);

    public FakeTimeProvider Clock { get; } = new(DateTimeOffset.UtcNow);

    public async ValueTask DisposeAsync()
    {
        _ticks.Dispose();
        await _running;
    }

    private async Task RunAsync()
    {
        for (DateTimeOffset last = Clock.Start; await _ticks.WaitForNextTickAsync();)
        {
            DateTimeOffset now = DateTimeOffset.UtcNow;
            if (now > last)
            {
                Clock.Advance(now - last);
                last = now;
            }
        }
    }
}
