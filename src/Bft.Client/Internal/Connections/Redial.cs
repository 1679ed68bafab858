using Bft.Wire.Dialing;
using Polly;

namespace Bft.Client;

/// <summary>Runs sessions with one witness for ever: a session that ends is followed by the next, with jittered exponential back-off.</summary>
internal static class Redial
{
    /// <summary>Ends with <paramref name="cancellationToken"/> only, and quietly.</summary>
    /// <param name="session">One session, from dialling to its end; may throw whatever it likes.</param>
    /// <param name="onEnded">Told of each end.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public static Task RunAsync(Func<CancellationToken, Task> session, Action<Exception> onEnded, CancellationToken cancellationToken) =>
        RunAsync(session, onEnded, TimeProvider.System, cancellationToken);

    /// <summary>The same by another clock.</summary>
    internal static async Task RunAsync(Func<CancellationToken, Task> session, Action<Exception> onEnded, TimeProvider time, CancellationToken cancellationToken)
    {
        ResiliencePipeline pipeline = RedialPolicy.Create(_ => true, time);
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await pipeline.ExecuteAsync(token => new ValueTask(OneAsync(session, onEnded, time, token)), cancellationToken).ConfigureAwait(false);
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
            if (time.GetElapsedTime(start).TotalMilliseconds < RedialPolicy.GoodSessionMs)
            {
                throw;
            }
        }
    }
}
