using Bft.Client;

namespace Bft.Gateway;

/// <summary>Sorts the failures of calls to the witnesses.</summary>
internal static class Failures
{
    /// <summary>Tells whether a later try may succeed.</summary>
    public static bool IsTransient(this Exception error) => error is BftException or IOException or TimeoutException;

    /// <summary>Tells whether a token has ended a call. A call that is cut off may also fail as in an outage.</summary>
    public static bool IsEndBy(this Exception error, CancellationToken cancellationToken) =>
        cancellationToken.IsCancellationRequested && (error is OperationCanceledException || error.IsTransient());
}
