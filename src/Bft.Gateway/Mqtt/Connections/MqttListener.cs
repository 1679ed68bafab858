using System.IO.Pipelines;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;

namespace Bft.Gateway;

/// <summary>Accepts MQTT connections over TCP and TLS.</summary>
/// <remarks>
/// It does not use Kestrel, which discards what it has received when a connection is reset. A client that closes with an
/// unread acknowledgement resets it, and would lose its last messages and its DISCONNECT.
/// </remarks>
internal sealed class MqttListener : IDisposable
{
    private const int TcpLevel = 6;
    private const int TcpNotSentLowWater = 25;
    private const int BufferBytes = 16 * 1024;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly Broker _broker;
    private readonly Socket _socket;
    private readonly int _connectionsMax;
    private readonly Signal _closed = new();
    private int _connections;

    /// <exception cref="SocketException">The address is taken, or is not this machine's.</exception>
    public MqttListener(Broker broker, IPEndPoint address, int connectionsMax)
    {
        (_broker, _connectionsMax) = (broker, connectionsMax);
        _socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (address.Address.Equals(IPAddress.IPv6Any))
            {
                _socket.DualMode = true;
            }

            _socket.Bind(address);
            _socket.Listen();
            Address = _socket.LocalEndPoint!;
        }
        catch
        {
            _socket.Dispose();
            throw;
        }
    }

    public EndPoint Address { get; }

    /// <summary>Accepts until the gateway stops, and then waits for the connections to end.</summary>
    public async Task RunAsync()
    {
        Hub hub = _broker.Hub;
        while (!hub.Stopping.IsCancellationRequested)
        {
            try
            {
                Socket accepted = await _socket.AcceptAsync(hub.Stopping);
                Interlocked.Increment(ref _connections);
                _ = hub.Run(() => ServeAsync(accepted));
            }
            catch (Exception error) when (error is SocketException or OperationCanceledException)
            {
                await Task.Delay(RetryDelay, hub.Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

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

    /// <summary>Uses a socket that may be closed already, in which case its input ends anyway.</summary>
    private static bool IfOpen(Func<bool> use)
    {
        try
        {
            return use();
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }

    private static void StopInput(Socket socket) => IfOpen(() =>
    {
        socket.Shutdown(SocketShutdown.Receive);
        return true;
    });

    private async Task ServeAsync(Socket socket)
    {
        string address = $"{socket.RemoteEndPoint}";
        try
        {
            if (Volatile.Read(ref _connections) > _connectionsMax)
            {
                throw new AuthenticationException($"The gateway has {_connectionsMax} MQTT connections. Raise --limit connections.");
            }

            await using Stream stream = await OpenAsync(socket);
            PipeReader input = PipeReader.Create(stream, new(bufferSize: BufferBytes, leaveOpen: true, useZeroByteReads: true));
            PipeWriter output = PipeWriter.Create(stream, new(minimumBufferSize: BufferBytes, leaveOpen: true));

            // Only Linux goes on reading what it has received after a shutdown.
            await MqttConnection.ServeAsync(_broker, new(input, output, address)
            {
                HasInput = () => IfOpen(() => socket.Available > 0),
                StopInput = OperatingSystem.IsLinux() ? () => StopInput(socket) : null,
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
        socket.NoDelay = true;
        if (OperatingSystem.IsLinux())
        {
            // On a slow line, the answer to a ping must not wait behind megabytes in the kernel.
            socket.SetRawSocketOption(TcpLevel, TcpNotSentLowWater, BitConverter.GetBytes(4 * BufferBytes));
        }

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
