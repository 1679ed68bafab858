using Bft.Wire.Dialing;

namespace Bft.Client;

/// <summary>Runs sessions with one witness for ever: a session that ends is followed by the next, with jittered exponential back-off.</summary>
internal static class Redial
{
    /// <summary>Ends with <paramref name="cancellationToken"/> only, and quietly.</summary>
    /// <param name="session">One session, from dialling to its end; may throw whatever it likes.</param>
    /// <param name="onEnded">Told of each end.</param>
    /// <param name="time">The clock.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public static async Task RunAsync(Func<CancellationToken, Task> session, Action<Exception> onEnded, TimeProvider time, CancellationToken cancellationToken)
    {
        Retry retry = new(Backoff.Dialing, time) { When = _ => true };
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await retry.RunAsync(token => OneAsync(session, onEnded, time, token), cancellationToken).ConfigureAwait(false);
            }
            catch (Exception) when (cancellationToken.IsCancellationRequested)
            {
                // However a cancelled call puts it.
            }
        }
    }

    private static async Task OneAsync(Func<CancellationToken, Task> session, Action<Exception> onEnded, TimeProvider time, CancellationToken cancellationToken)
    {
        long start = time.GetTimestamp();
        try
        {
            await session(cancellationToken).ConfigureAwait(false);
            throw new SessionEndedException("The witness ended the call.");
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested)
        {
            onEnded(error);
            if (time.GetElapsedTime(start).TotalMilliseconds < Backoff.GoodSessionMs)
            {
                throw;
            }
        }
    }
}
