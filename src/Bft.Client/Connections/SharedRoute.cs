using Bft.Configuration;
using Bft.Protocol;
using Bft.Storage;

namespace Bft.Client;

/// <summary>One client's part in a route that it shares with all clients of the process that were told the same of the witness. Thread-safe.</summary>
/// <remarks>
/// A connection belongs to no identity: each call proves its own. With connections of their own a thousand publishers would make four thousand handshakes, and keep as many buffers. What a witness does not take on one
/// connection goes over the next, which is dialled when it is needed.
/// </remarks>
internal sealed class SharedRoute : IDisposable
{
    private static readonly Lock Gate = new();
    private static readonly Dictionary<Terms, Line> Lines = []; // bound: what the open clients of the process were told of witnesses

    private readonly Terms _terms;
    private readonly Line _line;
    private readonly Action<ClientNotice> _notify;
    private bool _isDisposed;

    /// <param name="entry">The witness.</param>
    /// <param name="limits">The cluster's.</param>
    /// <param name="connectTimeout">How long one attempt to connect, and to open a session, may take.</param>
    /// <param name="notify">Told what is wrong with the key that it shows.</param>
    /// <param name="isNear">Over its Unix socket, not to its address.</param>
    /// <param name="proxy">The HTTP CONNECT proxy, if any.</param>
    public SharedRoute(WitnessEntry entry, ClusterLimits limits, TimeSpan connectTimeout, Action<ClientNotice> notify, bool isNear = false, Uri? proxy = null)
    {
        _terms = new Terms(entry, limits, connectTimeout, isNear, proxy?.AbsoluteUri);
        _notify = notify;
        lock (Gate)
        {
            if (!Lines.TryGetValue(_terms, out Line? line))
            {
                Lines.Add(_terms, line = new Line(_terms));
            }

            _line = line;
            _line.Users += notify;
        }
    }

    public Route Route => _line.Route;

    /// <inheritdoc cref="LocalSocket.IsThere"/>
    public bool IsThere => _line.Socket?.IsThere() != false;

    /// <summary>The last one closes the connections.</summary>
    public void Dispose()
    {
        lock (Gate)
        {
            if (_isDisposed)
            {
                return;
            }

            _isDisposed = true;
            _line.Users -= _notify;
            if (_line.Users is not null)
            {
                return;
            }

            Lines.Remove(_terms);
        }

        _line.Route.Dispose();
    }

    /// <summary>All that a connection depends on: who read another address or another pin takes another way.</summary>
    /// <remarks>The proxy is text, because <see cref="Uri.Equals(object)"/> ignores the credentials.</remarks>
    private readonly record struct Terms(WitnessEntry Entry, ClusterLimits Limits, TimeSpan ConnectTimeout, bool IsNear, string? Proxy);

    private sealed class Line
    {
        private static readonly TimeSpan SayAgainAfter = TimeSpan.FromSeconds(1);

        private long _sayAgainAt;

        public Line(Terms terms)
        {
            // Why it is passed over, each client says itself.
            Socket = terms.IsNear ? new LocalSocket(terms.Entry.Socket!, _ => { }) : null;
            Uri? proxy = terms.Proxy is null ? null : new Uri(terms.Proxy);
            Route = new Route(terms.Entry, terms.Limits, terms.ConnectTimeout, Notify, Socket, Route.PublishingWindowBytes, proxy);
        }

        public LocalSocket? Socket { get; }

        public Route Route { get; }

        /// <summary>One for each; null when there is none. Written under the gate.</summary>
        public Action<ClientNotice>? Users { get; set; }

        /// <summary>All are told, whoever dialled; but a thousand that dial all the time are not told a thousand times as often.</summary>
        private void Notify(ClientNotice notice)
        {
            long now = TimeProvider.System.MonotonicMs;
            if (now >= Volatile.Read(ref _sayAgainAt))
            {
                Volatile.Write(ref _sayAgainAt, now + (long)SayAgainAfter.TotalMilliseconds);
                Users?.Invoke(notice);
            }
        }
    }
}
