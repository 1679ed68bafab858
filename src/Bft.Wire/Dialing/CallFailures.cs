using System.Net;
using Bft.Protocol.Model;
using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Bft.Wire.Dialing;

/// <summary>Makes every failure of a duplex call an <see cref="RpcException"/>, and words it for people.</summary>
/// <remarks>
/// The gRPC client lets the transport's exceptions through when a write fails, and throws
/// <see cref="ObjectDisposedException"/> once the call or its channel is disposed. Callers would have to know them all.
/// </remarks>
internal sealed class CallFailures : Interceptor
{
    public static CallFailures Instance { get; } = new();

    /// <summary>Says why a call failed. <see cref="RpcException"/>'s own message is a dump of its fields.</summary>
    /// <remarks>The text may come from the witness, so it is escaped.</remarks>
    public static string Describe(Exception error) => PlainText.Escape(error switch
    {
        RpcException { StatusCode: StatusCode.OK } => "The witness ended the call.",
        RpcException { StatusCode: StatusCode.Cancelled, Status.DebugException: OperationCanceledException { InnerException: not TimeoutException } } =>
            "The call was cancelled.",
        RpcException { Status.DebugException: { } cause } => DescribeTransport(cause),
        RpcException { Status.Detail.Length: > 0 } refused => refused.Status.Detail,
        RpcException ended => $"The call ended with the status {ended.StatusCode}.",
        _ => error.Message,
    });

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context, AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        AsyncDuplexStreamingCall<TRequest, TResponse> call;
        try
        {
            call = continuation(context);
        }
        catch (ObjectDisposedException closed)
        {
            throw Unavailable(closed);
        }

        return new AsyncDuplexStreamingCall<TRequest, TResponse>(
            new Writer<TRequest>(call.RequestStream),
            new Reader<TResponse>(call.ResponseStream),
            static inner => ((AsyncDuplexStreamingCall<TRequest, TResponse>)inner).ResponseHeadersAsync,
            static inner => ((AsyncDuplexStreamingCall<TRequest, TResponse>)inner).GetStatus(),
            static inner => ((AsyncDuplexStreamingCall<TRequest, TResponse>)inner).GetTrailers(),
            static inner => ((IDisposable)inner).Dispose(),
            call);
    }

    private static string DescribeTransport(Exception error)
    {
        List<Exception> causes = [];
        for (Exception? cause = error; cause is not null; cause = cause.InnerException)
        {
            causes.Add(cause);
        }

        string detail = causes[^1] is ObjectDisposedException ? "the connection was closed" : causes[^1].Message.TrimEnd('.');
        return causes.OfType<DialException>().FirstOrDefault()?.Message ?? causes.OfType<HttpRequestException>().FirstOrDefault() switch
        {
            { HttpRequestError: HttpRequestError.ProxyTunnelError, StatusCode: HttpStatusCode.ProxyAuthenticationRequired } =>
                "The proxy wants another user name and password (status 407). Give them as http://USER:PASSWORD@HOST:PORT.",
            { HttpRequestError: HttpRequestError.ProxyTunnelError } => $"The proxy did not connect to the witness: {detail}.",
            { HttpRequestError: HttpRequestError.SecureConnectionError } =>
                $"The TLS handshake failed. The server at this address may not be a witness, or may be at its connection limit: {detail}.",
            _ when causes.Exists(cause => cause is TimeoutException) =>
                "Timed out while connecting to the witness. Check its address, and the firewalls on the way.",
            _ => $"The witness could not be reached, or the connection was lost: {detail}.",
        };
    }

    private static RpcException Unavailable(Exception cause) => new(new Status(StatusCode.Unavailable, cause.Message, cause));

    private sealed class Writer<T>(IClientStreamWriter<T> inner) : IClientStreamWriter<T>
    {
        public WriteOptions? WriteOptions
        {
            get => inner.WriteOptions;
            set => inner.WriteOptions = value;
        }

        public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

        public async Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            try
            {
                await inner.WriteAsync(message, cancellationToken).ConfigureAwait(false);
            }
            catch (Exception error) when (error is not RpcException)
            {
                throw Unavailable(error);
            }
        }

        public Task CompleteAsync() => inner.CompleteAsync();
    }

    private sealed class Reader<T>(IAsyncStreamReader<T> inner) : IAsyncStreamReader<T>
    {
        public T Current => inner.Current;

        public Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            try
            {
                return inner.MoveNext(cancellationToken);
            }
            catch (ObjectDisposedException closed)
            {
                return Task.FromException<bool>(Unavailable(closed));
            }
        }
    }
}
