using System.IO.Pipelines;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;

namespace Bft.Gateway;

/// <summary>Accepts the connections of one protocol over TCP and TLS.</summary>
internal sealed class ClientListener : IDisposable
{
    private const int BufferBytes = 16 * 1024;

    private readonly Hub _hub;
    private readonly string _protocol;
    private readonly Func<Transport, Task> _serve;
    private readonly Socket _socket;
    private readonly int _connectionsMax;
    private readonly Signal _closed = new();
    private int _connections;

    /// <exception cref="IOException">The address is taken, or is not this machine's.</exception>
    public ClientListener(Hub hub, string protocol, IPEndPoint address, int connectionsMax, Func<Transport, Task> serve)
    {
        (_hub, _protocol, _serve, _connectionsMax, _socket) = (hub, protocol, serve, connectionsMax, Sockets.Listen(address));
        Address = $"{protocol.ToLowerInvariant()}{(hub.Access.Certificate is null ? "" : "s")}://{_socket.LocalEndPoint}";
    }

    /// <summary>Where it listens, as a URL.</summary>
    public string Address { get; }

    /// <summary>Accepts until the gateway stops, and then waits for the connections to end.</summary>
    public async Task RunAsync()
    {
        while (await Sockets.AcceptAsync(_socket, _hub.Stopping) is { } accepted)
        {
            Interlocked.Increment(ref _connections);
            _ = _hub.Run(() => ServeAsync(accepted));

            // Those that are being refused need descriptors too, so further ones wait in the kernel.
            while (Volatile.Read(ref _connections) > _connectionsMax)
            {
                await _closed.WaitAsync(CancellationToken.None);
            }
        }

        _socket.Dispose();
        while (Volatile.Read(ref _connections) > 0)
        {
            await _closed.WaitAsync(CancellationToken.None);
        }
    }

    public void Dispose() => _socket.Dispose();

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
            if (Volatile.Read(ref _connections) > _connectionsMax)
            {
                throw new AuthenticationException(
                    $"The gateway has {_connectionsMax} {_protocol} connections. Raise --limit connections.");
            }

            if (_hub.Access.WhyRefused((IPEndPoint)socket.LocalEndPoint!, (IPEndPoint)socket.RemoteEndPoint!) is { } reason)
            {
                throw new AuthenticationException(reason);
            }

            await using Stream stream = await OpenAsync(socket);
            PipeReader input = PipeReader.Create(stream, new(bufferSize: BufferBytes, leaveOpen: true, useZeroByteReads: true));
            PipeWriter output = PipeWriter.Create(stream, new(minimumBufferSize: BufferBytes, leaveOpen: true));

            // Only Linux goes on reading what it has received after a shutdown.
            await _serve(new(input, output, address)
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
            _hub.Monitoring.OnRefused(address, error.GetBaseException().Message);
        }
        catch (Exception error) when (error is IOException or SocketException or OperationCanceledException)
        {
            // The client has gone before its first packet.
        }
        catch (Exception error)
        {
            _hub.Monitoring.Log.Defect(error);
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
        if (_hub.Access.Certificate is not { } certificate)
        {
            return plain;
        }

        SslStream secure = new(plain);
        try
        {
            using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(_hub.Stopping);
            limit.CancelAfter(Transport.ConnectTimeout);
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
