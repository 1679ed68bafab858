namespace Bft.Client;

/// <summary>Tells publishers that time passes. Where many run, each is told less often, of several ticks at once: what a thousand cost that have nothing to do is changing between them. Thread-safe.</summary>
/// <param name="time">The clock.</param>
internal sealed class PublisherTicks(TimeProvider time)
{
    private const int PublishersPerTick = 64;
    private const int AtOnceMax = 10;

    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(20);

    private readonly PublisherInput[] _inputs = [.. Enumerable.Range(0, AtOnceMax + 1).Select(count => Ticks(count, time))];
    private int _running;

    /// <summary>For all publishers of the process.</summary>
    public static PublisherTicks Shared { get; } = new(TimeProvider.System);

    /// <summary>Tells one publisher until it is cancelled, and ends quietly.</summary>
    /// <param name="post">Hands the ticks that have passed to the publisher's driver.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task RunAsync(Func<PublisherInput, ValueTask> post, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _running);
        using PeriodicTimer timer = new(Tick, time);
        try
        {
            int ticks = 1;
            while (await timer.WaitForNextTickAsync(cancellationToken).ConfigureAwait(false))
            {
                await post(_inputs[ticks]).ConfigureAwait(false);
                int wanted = Math.Clamp(Volatile.Read(ref _running) / PublishersPerTick, 1, AtOnceMax);
                if (wanted != ticks)
                {
                    ticks = wanted;
                    timer.Period = ticks * Tick;
                }
            }
        }
        catch (OperationCanceledException)
        {
            // Disposed.
        }
        finally
        {
            Interlocked.Decrement(ref _running);
        }
    }

    private static PublisherInput Ticks(int count, TimeProvider time) => driver =>
    {
        for (int i = 0; i < count; i++)
        {
            driver.OnTick(time.GetUtcNow().ToUnixTimeMilliseconds());
        }
    };
}
