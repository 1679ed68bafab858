using System.Runtime.CompilerServices;

namespace Bft.Gateway;

/// <summary>Reads the gateway's clock, which a test can replace. Only the timeouts of sockets and calls use the system's.</summary>
internal static class Clocks
{
    extension(TimeProvider time)
    {
        /// <summary>Milliseconds since some start, by a clock that nobody sets.</summary>
        public long MonotonicMs => (long)time.GetElapsedTime(0).TotalMilliseconds;

        /// <summary>Milliseconds since 1970.</summary>
        public long WallMs => time.GetUtcNow().ToUnixTimeMilliseconds();

        public Moment Moment => new(time.MonotonicMs, time.WallMs);

        /// <summary>Waits for a time, or without an exception until the token is cancelled.</summary>
        public ConfiguredTaskAwaitable PauseAsync(TimeSpan length, CancellationToken cancellationToken) =>
            Task.Delay(length, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        /// <summary>Waits for about an interval, in step with the other periodic work of the process.</summary>
        public ConfiguredTaskAwaitable PauseAboutAsync(TimeSpan interval, CancellationToken cancellationToken) =>
            time.PauseAsync(Polling.PauseFor(interval, time), cancellationToken);

        /// <summary>Sets a signal after each interval, until the timer is disposed.</summary>
        public ITimer SetEvery(TimeSpan interval, Signal signal) => time.CreateTimer(_ => signal.Set(), null, interval, interval);
    }
}
