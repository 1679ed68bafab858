using System.Net;
using System.Net.Sockets;

namespace Bft.Gateway;

/// <summary>Listens and accepts, in the same way for all protocols.</summary>
internal static class Sockets
{
    private const int TcpLevel = 6;
    private const int TcpNotSentLowWater = 25;
    private const int NotSentBytesMax = 64 * 1024;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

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
        while (true)
        {
            try
            {
                Socket socket = await listener.AcceptAsync(cancellationToken);
                IfOpen(() => Tune(socket));
                return socket;
            }
            catch (Exception error) when (error is ObjectDisposedException or OperationCanceledException
                or SocketException { SocketErrorCode: SocketError.OperationAborted })
            {
                return null;
            }
            catch (SocketException)
            {
                // The client has gone already, or the system is short of descriptors.
                await Task.Delay(RetryDelay, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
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
