using Bft.Wire.Dialing;
using Grpc.Core;

namespace Bft.Client;

/// <summary>One question to one witness, which may be down, slow or wrong: a reason in words in place of an exception.</summary>
internal static class Question
{
    /// <param name="connection">To the witness; its <see cref="WitnessConnection.ConnectTimeout"/> is how long the answer may make no progress.</param>
    /// <param name="ask">Opens the call and reads the answer; returns what is wrong with it, or null.</param>
    /// <param name="cancellationToken">The caller gave up.</param>
    /// <returns>Null when it was answered; and whether the witness refuses the client's key.</returns>
    /// <exception cref="OperationCanceledException">The caller gave up.</exception>
    public static async Task<(string? Problem, bool IsRefusal)> AskAsync(WitnessConnection connection, Func<CancellationToken, Task<string?>> ask, CancellationToken cancellationToken)
    {
        using ProgressTimeout limit = new(connection.Receiving.Traffic, connection.ConnectTimeout, cancellationToken);
        try
        {
            return (await ask(limit.Token).ConfigureAwait(false), false);
        }
        catch (RpcException error) when (cancellationToken.IsCancellationRequested)
        {
            throw new OperationCanceledException(error.Message, error, cancellationToken);
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested && error is RpcException or SessionEndedException or OperationCanceledException)
        {
            return limit.Token.IsCancellationRequested
                ? ($"The witness did not answer within {connection.ConnectTimeout.TotalSeconds} s.", false)
                : (CallFailures.Describe(error), error is RpcException { StatusCode: StatusCode.Unauthenticated or StatusCode.PermissionDenied });
        }
    }
}
