using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Bft.Gateway;

/// <summary>Keeps the second half of a public gateway's connections for the addresses that have few. Thread-safe.</summary>
internal sealed class AddressConnections(int connectionsMax, int few, Monitoring monitoring)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, int> _counts = new(StringComparer.Ordinal); // bound: the connections
    private int _total;

    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        IPAddress address = ((IPEndPoint)connection.RemoteEndPoint!).Address;
        string network = PublicReaders.NetworkOf(address);
        if (!TryAdd(network))
        {
            monitoring.OnRefused($"{address}", "Half of all connections are in use, and this address has reached public-per-address.");
            connection.Abort();
            return;
        }

        try
        {
            await next(connection);
        }
        finally
        {
            Remove(network);
        }
    }

    private bool TryAdd(string network)
    {
        lock (_lock)
        {
            int own = _counts.GetValueOrDefault(network);
            if (own >= few && _total >= connectionsMax / 2)
            {
                return false;
            }

            _counts[network] = own + 1;
            _total++;
            return true;
        }
    }

    private void Remove(string network)
    {
        lock (_lock)
        {
            _total--;
            if (--_counts[network] == 0)
            {
                _counts.Remove(network);
            }
        }
    }
}
