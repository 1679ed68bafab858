using Bft.Client;
using Bft.Wire.Dialing;

namespace Bft.Gateway;

/// <summary>How the gateway repeats a call to the witnesses that has failed.</summary>
internal static class Retries
{
    /// <summary>Tells whether a later try may succeed.</summary>
    public static bool IsPassing(Exception error) => error is BftException or IOException or TimeoutException;

    /// <summary>Returns from one to two seconds, so that the tries of many readers do not come in step.</summary>
    public static TimeSpan Delay() => TimeSpan.FromMilliseconds(Backoff.Background.MaxMs * (1 - (Random.Shared.NextDouble() / 2)));

    /// <summary>Repeats a call until it succeeds, or until the token is cancelled.</summary>
    public static async Task RunAsync(
        Func<CancellationToken, Task> call, Action<Exception> onFailed, TimeProvider time, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await call(cancellationToken);
                return;
            }
            catch (Exception error) when (IsPassing(error))
            {
                onFailed(error);
                await Task.Delay(Delay(), time, cancellationToken);
            }
        }
    }
}
