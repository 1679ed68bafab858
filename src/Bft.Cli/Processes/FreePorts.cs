using System.Net;
using System.Net.Sockets;

namespace Bft.Cli.Processes;

/// <summary>Ports of 127.0.0.1 that nobody uses now.</summary>
/// <remarks>Below those that the system gives to outgoing connections: one of these could hold a witness's port while the witness is down.</remarks>
public static class FreePorts
{
    /// <summary>All are held until all are known, so that no two are the same.</summary>
    public static int[] Take(int count)
    {
        List<TcpListener> listeners = [];
        while (listeners.Count < count)
        {
            TcpListener listener = new(IPAddress.Loopback, Random.Shared.Next(10_000, 32_000));
            try
            {
                listener.Start();
                listeners.Add(listener);
            }
            catch (SocketException)
            {
                listener.Dispose();
            }
        }

        int[] ports = [.. listeners.Select(listener => ((IPEndPoint)listener.LocalEndpoint).Port)];
        listeners.ForEach(listener => listener.Dispose());
        return ports;
    }
}
