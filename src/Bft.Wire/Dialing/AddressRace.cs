using System.Net;
using System.Net.Sockets;

namespace Bft.Wire.Dialing;

/// <summary>
/// Connects to the first of a name's addresses that answers (Happy Eyeballs, RFC 8305). The runtime tries them one
/// after the other, so a single address that drops packets would use up the whole timeout.
/// </summary>
internal static class AddressRace
{
    private const int AddressesMax = 16;
    private static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(250);

    /// <exception cref="SocketException">No address can be reached.</exception>
    public static async Task<Socket> ConnectAsync(IReadOnlyList<IPAddress> addresses, int port, CancellationToken cancellationToken)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Queue<IPAddress> untried = new(Interleave(addresses).Take(AddressesMax));
        List<Task<Socket>> running = []; // bound: AddressesMax
        Task<Socket>? failed = null;
        try
        {
            while (untried.Count + running.Count > 0)
            {
                if (untried.TryDequeue(out IPAddress? next))
                {
                    running.Add(ConnectAsync(next, port, over.Token));
                }

                Task<Task<Socket>> first = Task.WhenAny(running);
                if (untried.Count > 0 && await Task.WhenAny(first, Task.Delay(HeadStart, TimeProvider.System, over.Token)).ConfigureAwait(false) != first)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    continue;
                }

                Task<Socket> ended = await first.ConfigureAwait(false);
                running.Remove(ended);
                if (ended.IsCompletedSuccessfully)
                {
                    return await ended.ConfigureAwait(false);
                }

                _ = ended.Exception; // Only the first failure is reported.
                failed ??= ended;
            }

            return await (failed ?? throw new SocketException((int)SocketError.HostNotFound)).ConfigureAwait(false);
        }
        finally
        {
            await over.CancelAsync().ConfigureAwait(false);
            foreach (Task<Socket> loser in running)
            {
                await ((Task)loser).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (loser.IsCompletedSuccessfully)
                {
                    (await loser.ConfigureAwait(false)).Dispose();
                }
            }
        }
    }

    /// <summary>Alternates between IPv6 and IPv4, because a broken route usually affects a whole family.</summary>
    private static IEnumerable<IPAddress> Interleave(IEnumerable<IPAddress> addresses) => addresses
        .GroupBy(address => address.AddressFamily)
        .SelectMany(family => family.Index())
        .OrderBy(entry => entry.Index)
        .Select(entry => entry.Item);

    private static async Task<Socket> ConnectAsync(IPAddress address, int port, CancellationToken cancellationToken)
    {
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(address, port, cancellationToken).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
