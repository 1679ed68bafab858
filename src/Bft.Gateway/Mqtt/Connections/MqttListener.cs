using System.IO.Pipelines;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;

namespace Bft.Gateway;

/// <summary>Accepts MQTT connections over TCP and TLS.</summary>
internal sealed class MqttListener : IDisposable
{
    private const int BufferBytes = 16 * 1024;

    private readonly Broker _broker;
    private readonly Socket _socket;
    private readonly int _connectionsMax;
    private readonly Signal _closed = new();
    private int _connections;

    /// <exception cref="IOException">The address is taken, or is not this machine's.</exception>
    public MqttListener(Broker broker, IPEndPoint address, int connectionsMax)
    {
        (_broker, _connectionsMax, _socket) = (broker, connectionsMax, Sockets.Listen(address));
        Address = _socket.LocalEndPoint!;
    }

    public EndPoint Address { get; }

    /// <summary>Accepts until the gateway stops, and then waits for the connections to end.</summary>
    public async Task RunAsync()
    {
        Hub hub = _broker.Hub;
        while (await Sockets.AcceptAsync(_socket, hub.Stopping) is { } accepted)
        {
            Interlocked.Increment(ref _connections);
            _ = hub.Run(() => ServeAsync(accepted));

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
                    $"The gateway has {_connectionsMax} MQTT connections. Raise --limit connections.");
            }

            await using Stream stream = await OpenAsync(socket);
            PipeReader input = PipeReader.Create(stream, new(bufferSize: BufferBytes, leaveOpen: true, useZeroByteReads: true));
            PipeWriter output = PipeWriter.Create(stream, new(minimumBufferSize: BufferBytes, leaveOpen: true));

            // Only Linux goes on reading what it has received after a shutdown.
            await MqttConnection.ServeAsync(_broker, new(input, output, address)
            {
                HasInput = () => HasInput(socket),
                StopInput = OperatingSystem.IsLinux() ? () =>
                    Sockets.IfOpen(() => socket.Shutdown(SocketShutdown.Receive)) : null,
                Close = stream.Dispose,
            });
        }
        catch (AuthenticationException error)
        {
            _broker.Hub.Monitoring.OnRefused(address, error.GetBaseException().Message);
        }
        catch (Exception error) when (error is IOException or SocketException or OperationCanceledException)
        {
            // The client has gone before its first packet.
        }
        catch (Exception error)
        {
            _broker.Hub.Monitoring.Log.Defect(error);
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
        if (_broker.Hub.Access.Certificate is not { } certificate)
        {
            return plain;
        }

        SslStream secure = new(plain);
        try
        {
            using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(_broker.Hub.Stopping);
            limit.CancelAfter(MqttConnection.ConnectTimeout);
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
