using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Wire.Services;

/// <summary>How a hello is sent, on any duplex call.</summary>
internal static class HelloWriting
{
    /// <summary>Writes the hello. What comes back says whether it arrived, and if not why.</summary>
    /// <exception cref="OperationCanceledException">It was cancelled.</exception>
    public static Task WriteHelloAsync<TRequest>(this IClientStreamWriter<TRequest> requests, HelloFrame hello, CancellationToken cancellationToken)
        where TRequest : class, IFrame => requests.WriteEarlyAsync((TRequest)(IFrame)hello, cancellationToken);

    /// <summary>Writes any request that is sent before the welcome.</summary>
    internal static async Task WriteEarlyAsync<TRequest>(
        this IClientStreamWriter<TRequest> requests, TRequest request, CancellationToken cancellationToken)
    {
        try
        {
            await requests.WriteAsync(request, cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            // A witness that refuses the hello ends the call, which may reset the request before the write is over: why, the answer says.
        }
    }
}
