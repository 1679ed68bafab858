using System.Net;
using System.Net.Sockets;
using Bft.Wire.Dialing;

namespace Bft.Gateway;

/// <summary>Listens and accepts, in the same way for all protocols.</summary>
internal static class Sockets
{
    private const int TcpLevel = 6;
    private const int TcpNotSentLowWater = 25;
    private const int NotSentBytesMax = 64 * 1024;
    /// <summary>An accept fails when its client has gone already, or when the system is short of descriptors.</summary>
    private static readonly Retry Accepting = new(new Backoff(FirstMs: 100, MaxMs: 100), TimeProvider.System)
    {
        When = error => error is SocketException { SocketErrorCode: not SocketError.OperationAborted },
    };

    /// <exception cref="IOException">The address is taken, or is not this machine's.</exception>
    public static Socket Listen(IPEndPoint address)
    {
        Socket socket = new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (address.Address.Equals(IPAddress.IPv6Any))
            {
                socket.DualMode = true;
            }

            socket.Bind(address);
            socket.Listen();
            return socket;
        }
        catch (SocketException error)
        {
            socket.Dispose();
            throw new IOException($"cannot listen on {address}: {error.Message}", error);
        }
    }

    /// <summary>Returns null when the listener is closed or the token is cancelled.</summary>
    public static async Task<Socket?> AcceptAsync(Socket listener, CancellationToken cancellationToken)
    {
        try
        {
            Socket socket = await Accepting.RunAsync(token => listener.AcceptAsync(token).AsTask(), cancellationToken);
            IfOpen(() => Tune(socket));
            return socket;
        }
        catch (Exception error) when (error is ObjectDisposedException or OperationCanceledException or SocketException)
        {
            return null;
        }
    }

    /// <summary>Uses a socket that may be closed already, which its reader will find out.</summary>
    public static void IfOpen(Action use)
    {
        try
        {
            use();
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // There is nothing left to do with it.
        }
    }

    private static void Tune(Socket socket)
    {
        socket.NoDelay = true;
        if (OperatingSystem.IsLinux())
        {
            // On a slow line, the answer to a ping must not wait behind megabytes in the kernel.
            socket.SetRawSocketOption(TcpLevel, TcpNotSentLowWater, BitConverter.GetBytes(NotSentBytesMax));
        }
    }
}
