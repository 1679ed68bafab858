using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Bft.Storage;

namespace Bft.Cli.Processes;

/// <summary>Ports of 127.0.0.1 that nobody uses now.</summary>
public static class FreePorts
{
    // The ports stay reserved until this process ends.
    private static readonly ConcurrentBag<Socket> Reservations = [];

    public static int[] Take(int count) => [.. Enumerable.Range(0, count).Select(_ => TakeOne())];

    private static int TakeOne()
    {
        Socket reservation = LoopbackPort.Reserve();
        Reservations.Add(reservation);
        return ((IPEndPoint)reservation.LocalEndPoint!).Port;
    }
}
