using System.IO.Pipelines;
using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Bft.Node;

/// <summary>Gives the streams of every duplex call the behaviour that the witness relies on.</summary>
/// <remarks>
/// A caller that goes away is a cancellation. gRPC reports it as <see cref="IOException"/> or
/// <see cref="InvalidOperationException"/>, which the witness would log as a defect, so anyone could fill the log.
/// </remarks>
internal sealed class CallStreams : Interceptor
{
    /// <summary>The most that <see cref="WriteFlags.BufferHint"/> holds back. gRPC itself sets no limit. Unit: bytes.</summary>
    private const int UnflushedMax = 64 * 1024;

    public override Task DuplexStreamingServerHandler<TRequest, TResponse>(
        IAsyncStreamReader<TRequest> requestStream,
        IServerStreamWriter<TResponse> responseStream,
        ServerCallContext context,
        DuplexStreamingServerMethod<TRequest, TResponse> continuation) =>
        continuation(new Reader<TRequest>(requestStream), new Writer<TResponse>(responseStream, context.GetHttpContext().Response.BodyWriter), context);

    private static OperationCanceledException CallerGone(Exception cause) => new("The caller ended the call.", cause);

    private sealed class Reader<T>(IAsyncStreamReader<T> inner) : IAsyncStreamReader<T>
    {
        public T Current => inner.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            try
            {
                return await inner.MoveNext(cancellationToken);
            }
            catch (Exception error) when (error is IOException or InvalidOperationException)
            {
                throw CallerGone(error);
            }
        }
    }

    private sealed class Writer<T>(IServerStreamWriter<T> inner, PipeWriter response) : IServerStreamWriter<T>
    {
        public WriteOptions? WriteOptions
        {
            get => inner.WriteOptions;
            set => inner.WriteOptions = value;
        }

        public async Task WriteAsync(T message)
        {
            try
            {
                await inner.WriteAsync(message);
                if (response.UnflushedBytes >= UnflushedMax)
                {
                    await response.FlushAsync();
                }
            }
            catch (Exception error) when (error is IOException or InvalidOperationException)
            {
                throw CallerGone(error);
            }
        }

        /// <summary>The token only ends the wait. gRPC would reset the call, and the caller would not learn why it ended.</summary>
        public Task WriteAsync(T message, CancellationToken cancellationToken) =>
            cancellationToken.IsCancellationRequested ? Task.FromCanceled(cancellationToken) : WriteAsync(message).WaitAsync(cancellationToken);
    }
}
