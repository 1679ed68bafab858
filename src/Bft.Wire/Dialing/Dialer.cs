using System.Net;
using System.Net.Sockets;

namespace Bft.Wire.Dialing;

/// <summary>Opens the connections of one channel, limits their number, and sets them up so that a dead one is noticed.</summary>
/// <param name="local">Connects to the witness's Unix socket. Null means TCP to its address.</param>
/// <param name="isProxy">Whether the address that is dialled is a proxy's.</param>
internal sealed class Dialer(Func<CancellationToken, ValueTask<Stream>>? local, bool isProxy = false)
{
    /// <summary>At a time. A usual witness takes 64 calls on each. One that ends its calls, and then takes no others on their connection, would get one more with each try.</summary>
    internal const int ConnectionsMax = 128;

    /// <summary>How long a connection may take to show that somebody is there. Unit: seconds.</summary>
    private const int SilenceMax = 20;

    private const int ProbeAfter = 10;
    private const int TcpLevel = 6;
    private const int TcpUserTimeout = 18; // of Linux; in milliseconds
    private const int TcpNotSentLowWater = 25; // of Linux; in bytes
    private const int NotSentBytesMax = 128 * 1024;

    private readonly List<Stream> _open = []; // bound: ConnectionsMax

    /// <exception cref="IOException">There are too many, or the witness cannot be reached.</exception>
    public async ValueTask<Stream> ConnectAsync(DnsEndPoint address, CancellationToken cancellationToken)
    {
        lock (_open)
        {
            _open.RemoveAll(static connection => !connection.CanRead); // closed
            if (_open.Count >= ConnectionsMax)
            {
                throw new DialException($"{ConnectionsMax} connections to the witness are open, and it accepts no more calls on them.");
            }
        }

        Stream connection;
        try
        {
            connection = local is null
                ? await ConnectByTcpAsync(address, cancellationToken).ConfigureAwait(false)
                : await local(cancellationToken).ConfigureAwait(false);
        }
        catch (SocketException error) when (local is null)
        {
            throw new DialException(Explain(error, address), error);
        }

        lock (_open)
        {
            _open.Add(connection);
        }

        return connection;
    }

    private string Explain(SocketException error, DnsEndPoint address)
    {
        string who = isProxy ? $"The proxy {address.Host}:{address.Port}" : "The witness";
        return $"{who} could not be reached: " + error.SocketErrorCode switch
        {
            SocketError.ConnectionRefused => "Connection refused.",
            SocketError.HostNotFound or SocketError.NoData or SocketError.TryAgain =>
                $"the name {address.Host} could not be resolved.",
            _ => $"{error.Message.TrimEnd('.')}.",
        };
    }

    private static async Task<Stream> ConnectByTcpAsync(DnsEndPoint address, CancellationToken cancellationToken)
    {
        IPAddress[] addresses = IPAddress.TryParse(address.Host, out IPAddress? literal)
            ? [literal]
            : await Dns.GetHostAddressesAsync(address.Host, cancellationToken).ConfigureAwait(false);
        Socket socket = await AddressRace.ConnectAsync(addresses, address.Port, cancellationToken).ConfigureAwait(false);
        try
        {
            // HTTP/2 pings would tell too, but the handler sends none on a connection that has all the calls that it may have.
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, ProbeAfter);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, ProbeAfter / 2);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, 2);
            if (OperatingSystem.IsLinux())
            {
                // Nothing is probed while bytes are under way, and these are sent again for a quarter of an hour.
                socket.SetRawSocketOption(TcpLevel, TcpUserTimeout, BitConverter.GetBytes(SilenceMax * 1000));

                // On a slow uplink, a ping would time out behind megabytes that wait in the kernel.
                socket.SetRawSocketOption(TcpLevel, TcpNotSentLowWater, BitConverter.GetBytes(NotSentBytesMax));
            }

            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
