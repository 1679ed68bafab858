using System.IO.Pipelines;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;

namespace Bft.Gateway;

/// <summary>Accepts the connections of one protocol over TCP and TLS.</summary>
internal sealed class ClientListener(
    Socket listening, string protocol, int connectionsMax, Func<Transport, Task> serve, Access access, RunLifetime lifetime,
    Monitoring monitoring, TimeProvider time) : IListener
{
    private const int BufferBytes = 16 * 1024;

    private readonly Signal _closed = new();
    private Task _accepting = Task.CompletedTask;
    private int _connections;

    public string Url { get; } = $"{protocol.ToLowerInvariant()}{(access.Certificate is null ? "" : "s")}://{listening.LocalEndPoint}";

    public void Start() => _accepting = lifetime.Run(AcceptAsync);

    public Task StopAsync(CancellationToken cancellationToken) => _accepting.WaitAsync(cancellationToken);

    public ValueTask DisposeAsync()
    {
        listening.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>Accepts until the gateway stops, and then waits for the connections to end.</summary>
    private async Task AcceptAsync()
    {
        while (await Sockets.AcceptAsync(listening, lifetime.Stopping) is { } accepted)
        {
            Interlocked.Increment(ref _connections);
            _ = lifetime.Run(() => ServeAsync(accepted));

            // Those that are being refused need descriptors too, so further ones wait in the kernel.
            while (Volatile.Read(ref _connections) > connectionsMax)
            {
                await _closed.WaitAsync(CancellationToken.None);
            }
        }

        listening.Dispose();
        while (Volatile.Read(ref _connections) > 0)
        {
            await _closed.WaitAsync(CancellationToken.None);
        }
    }

    private static bool HasInput(Socket socket)
    {
        int bytes = 0;
        Sockets.IfOpen(() => bytes = socket.Available);
        return bytes > 0;
    }

    private async Task ServeAsync(Socket socket)
    {
        string address = $"{socket.RemoteEndPoint}";
        try
        {
            if (Volatile.Read(ref _connections) > connectionsMax)
            {
                throw new AuthenticationException(
                    $"The gateway has {connectionsMax} {protocol} connections. Raise --limit connections.");
            }

            if (access.WhyRefused((IPEndPoint)socket.LocalEndPoint!, (IPEndPoint)socket.RemoteEndPoint!) is { } reason)
            {
                throw new AuthenticationException(reason);
            }

            await using Stream stream = await OpenAsync(socket);
            PipeReader input = PipeReader.Create(stream, new(bufferSize: BufferBytes, leaveOpen: true, useZeroByteReads: true));
            PipeWriter output = PipeWriter.Create(stream, new(minimumBufferSize: BufferBytes, leaveOpen: true));

            // Only Linux goes on reading what it has received after a shutdown.
            await serve(new(input, output, address)
            {
                HasInput = () => HasInput(socket),
                StopInput = OperatingSystem.IsLinux()
                    ? () => Sockets.IfOpen(() => socket.Shutdown(SocketShutdown.Receive))
                    : null,
                Close = stream.Dispose,
            });
        }
        catch (AuthenticationException error)
        {
            monitoring.OnRefused(address, error.GetBaseException().Message);
        }
        catch (Exception error) when (error is IOException or SocketException or OperationCanceledException)
        {
            // The client has gone before its first packet.
        }
        catch (Exception error)
        {
            monitoring.Log.Defect(error);
        }
        finally
        {
            socket.Dispose();
            Interlocked.Decrement(ref _connections);
            _closed.Set();
        }
    }

    private async Task<Stream> OpenAsync(Socket socket)
    {
        NetworkStream plain = new(socket, ownsSocket: true);
        if (access.Certificate is not { } certificate)
        {
            return plain;
        }

        SslStream secure = new(plain);
        try
        {
            using CancellationTokenSource limit = time.StartTimeout(Transport.ConnectTimeout, lifetime.Stopping);
            await secure.AuthenticateAsServerAsync(new() { ServerCertificateContext = certificate }, limit.Token);
            return secure;
        }
        catch
        {
            await secure.DisposeAsync();
            throw;
        }
    }
}
