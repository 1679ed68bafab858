using System.Net;
using System.Net.Sockets;

namespace Bft.Storage;

/// <summary>Finds TCP ports of 127.0.0.1 for the servers of tests, demos and benchmarks.</summary>
internal static class LoopbackPort
{
    private const int AttemptsMax = 1000;

    /// <summary>Returns a UDP socket that is bound to the number of a free TCP port.</summary>
    /// <remarks>
    /// A TCP port looks free before its server starts and while the server is down. Until the socket is closed, it keeps
    /// every other caller, in any process, from taking the port too.
    /// </remarks>
    public static Socket Reserve()
    {
        for (int attempt = 1; ; attempt++)
        {
            // Outgoing connections get higher ports, so none of them takes this one while its server is down.
            IPEndPoint address = new(IPAddress.Loopback, Random.Shared.Next(10_000, 32_000));
            Socket reservation = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            try
            {
                reservation.Bind(address);
                using TcpListener probe = new(address);
                probe.Start();
                return reservation;
            }
            catch (SocketException) when (attempt < AttemptsMax)
            {
                reservation.Dispose();
            }
        }
    }
}
