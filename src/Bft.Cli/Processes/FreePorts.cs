using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace Bft.Cli.Processes;

/// <summary>Ports of 127.0.0.1 that nobody uses now.</summary>
/// <remarks>Below those that the system gives to outgoing connections: one of these could hold a witness's port while the witness is down.</remarks>
public static class FreePorts
{
    // A TCP port looks free before its server starts and while the server is down. Holding the UDP port of the same
    // number until this process ends keeps every other caller, in any process, from taking it too.
    private static readonly ConcurrentBag<Socket> Reservations = [];

    public static int[] Take(int count) => [.. Enumerable.Range(0, count).Select(_ => TakeOne())];

    private static int TakeOne()
    {
        while (true)
        {
            IPEndPoint address = new(IPAddress.Loopback, Random.Shared.Next(10_000, 32_000));
            Socket reservation = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            try
            {
                reservation.Bind(address);
                using TcpListener probe = new(address);
                probe.Start();
                Reservations.Add(reservation);
                return address.Port;
            }
            catch (SocketException)
            {
                reservation.Dispose();
            }
        }
    }
}
