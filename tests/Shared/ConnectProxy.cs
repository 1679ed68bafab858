using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Bft.Testing;

/// <summary>An HTTP CONNECT proxy on loopback that connects to loopback only, whatever host is named.</summary>
public sealed class ConnectProxy : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly string? _credentials;

    /// <param name="credentials">The required "user:password", or null to admit everybody.</param>
    public ConnectProxy(string? credentials = null)
    {
        _credentials = credentials is null ? null : Convert.ToBase64String(Encoding.UTF8.GetBytes(credentials));
        _listener.Start();
        _ = AcceptAsync();
    }

    public string Authority => _listener.LocalEndpoint.ToString()!;

    /// <summary>The "host:port" of each tunnel.</summary>
    public ConcurrentQueue<string> Tunnels { get; } = new();

    public void Dispose() => _listener.Dispose();

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                _ = ServeAsync(await _listener.AcceptTcpClientAsync());
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The proxy was disposed.
        }
    }

    private async Task ServeAsync(TcpClient caller)
    {
        using TcpClient near = caller, far = new();
        try
        {
            NetworkStream stream = near.GetStream();
            string head = "";
            for (byte[] one = new byte[1]; !head.EndsWith("\r\n\r\n", StringComparison.Ordinal); head += (char)one[0])
            {
                await stream.ReadExactlyAsync(one);
            }

            if (_credentials is not null && !head.Contains($"Basic {_credentials}", StringComparison.Ordinal))
            {
                await stream.WriteAsync(Encoding.ASCII.GetBytes(
                    "HTTP/1.1 407 No\r\nProxy-Authenticate: Basic realm=\"test\"\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"));
                return;
            }

            string target = head.Split(' ')[1];
            await far.ConnectAsync(IPAddress.Loopback, int.Parse(target.Split(':')[^1], CultureInfo.InvariantCulture));
            Tunnels.Enqueue(target);
            await stream.WriteAsync("HTTP/1.1 200 OK\r\n\r\n"u8.ToArray());
            Task both = Task.WhenAll(CopyAsync(near, far), CopyAsync(far, near));
            await both.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        catch (Exception error) when (error is SocketException or IOException)
        {
            // One side is gone.
        }
    }

    private static async Task CopyAsync(TcpClient from, TcpClient to)
    {
        using (to)
        {
            await from.GetStream().CopyToAsync(to.GetStream());
        }
    }
}
