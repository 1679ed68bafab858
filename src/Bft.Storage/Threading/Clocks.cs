using System.Runtime.CompilerServices;

namespace Bft;

/// <summary>Short forms for the use of a <see cref="TimeProvider"/>, which is the only source of time.</summary>
internal static class Clocks
{
    extension(TimeProvider time)
    {
        /// <summary>Milliseconds since some start, by a clock that nobody sets.</summary>
        public long MonotonicMs => (long)time.GetElapsedTime(0).TotalMilliseconds;

        /// <summary>Milliseconds since 1970.</summary>
        public long WallMs => time.GetUtcNow().ToUnixTimeMilliseconds();

        /// <summary>Returns a source that is cancelled after the timeout, or with the token. It can be given another timeout.</summary>
        public CancellationTokenSource StartTimeout(TimeSpan timeout, CancellationToken cancellationToken = default) =>
            new LinkedTimeout(timeout, time, cancellationToken);

        /// <summary>Waits for a time, or without an exception until the token is cancelled.</summary>
        public ConfiguredTaskAwaitable PauseAsync(TimeSpan length, CancellationToken cancellationToken) =>
            Task.Delay(length, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        /// <summary>Waits for about an interval, in step with the other periodic work of the process.</summary>
        public ConfiguredTaskAwaitable PauseAboutAsync(TimeSpan interval, CancellationToken cancellationToken) =>
            time.PauseAsync(Polling.PauseFor(interval, time), cancellationToken);

        /// <summary>Sets a signal after each interval, until the timer is disposed.</summary>
        public ITimer SetEvery(TimeSpan interval, Signal signal) => time.CreateTimer(_ => signal.Set(), null, interval, interval);
    }

    /// <summary>The runtime's linked sources always follow the system's clock.</summary>
    private sealed class LinkedTimeout : CancellationTokenSource
    {
        private readonly CancellationTokenRegistration _link;

        public LinkedTimeout(TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
            : base(timeout, time) =>
            _link = cancellationToken.UnsafeRegister(static source => ((LinkedTimeout)source!).Cancel(), this);

        protected override void Dispose(bool disposing)
        {
            _link.Dispose();
            base.Dispose(disposing);
        }
    }
}
