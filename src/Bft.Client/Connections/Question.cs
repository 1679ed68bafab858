using Bft.Wire.Dialing;
using Grpc.Core;

namespace Bft.Client;

/// <summary>One question to one witness, which may be down, slow or wrong: a reason in words in place of an exception.</summary>
internal static class Question
{
    /// <summary>A witness resets a call with this HTTP/2 code while it still tracks too many that have just ended.</summary>
    private const long EnhanceYourCalm = 0xb;

    /// <summary>The pauses add up to more than the 5 s for which a witness tracks an abandoned call.</summary>
    private static readonly Backoff SlowingDown = new(FirstMs: 200, MaxMs: 6_400, RetriesMax: 6);

    /// <param name="connection">To the witness; its <see cref="WitnessConnection.ConnectTimeout"/> is how long the answer may make no progress.</param>
    /// <param name="ask">Opens the call and reads the answer; returns what is wrong with it, or null. It may be repeated.</param>
    /// <param name="cancellationToken">The caller gave up.</param>
    /// <returns>Null when it was answered; and whether the witness refuses the client's key.</returns>
    /// <exception cref="OperationCanceledException">The caller gave up.</exception>
    public static async Task<(string? Problem, bool IsRefusal)> AskAsync(
        WitnessConnection connection, Func<Route, CancellationToken, Task<string?>> ask, CancellationToken cancellationToken)
    {
        try
        {
            Retry retry = new(SlowingDown, connection.Time) { When = AsksToSlowDown };
            return (await retry.RunAsync(token => AskOnceAsync(connection, ask, token), cancellationToken).ConfigureAwait(false), false);
        }
        catch (Exception error) when (cancellationToken.IsCancellationRequested && error is (RpcException or SessionEndedException))
        {
            throw new OperationCanceledException(error.Message, error, cancellationToken);
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested && IsFailedCall(error))
        {
            return (CallFailures.Describe(error), error is RpcException { StatusCode: StatusCode.Unauthenticated or StatusCode.PermissionDenied });
        }
    }

    private static async Task<string?> AskOnceAsync(
        WitnessConnection connection, Func<Route, CancellationToken, Task<string?>> ask, CancellationToken cancellationToken)
    {
        Route route = connection.Asking;
        using ProgressTimeout limit = new(route.Traffic, connection.ConnectTimeout, cancellationToken);
        try
        {
            return await ask(route, limit.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (limit.Token.IsCancellationRequested && !cancellationToken.IsCancellationRequested && IsFailedCall(error))
        {
            return $"The witness did not answer within {connection.ConnectTimeout.TotalSeconds} s.";
        }
    }

    private static bool IsFailedCall(Exception error) => error is RpcException or SessionEndedException or OperationCanceledException;

    private static bool AsksToSlowDown(Exception? error) => error is HttpProtocolException { ErrorCode: EnhanceYourCalm }
        || (error is not null && AsksToSlowDown(error is RpcException call ? call.Status.DebugException : error.InnerException));
}
