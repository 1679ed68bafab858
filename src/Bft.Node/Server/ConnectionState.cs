using System.Net.Sockets;
using Bft.Crypto;
using Bft.Storage;
using Bft.Wire.Dialing;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Bft.Node;

/// <summary>What the connection limiter knows about one connection: its address, key, calls and unread bytes.</summary>
internal sealed class ConnectionState(ConnectionLimiter limiter, ConnectionContext connection, EdgeLimits limits)
{
    private const int HelloTimeoutsMax = 6;

    private readonly UnreadRequests _unread = new(4 * limits.CallsPerConnectionMax, Math.Max(limits.StreamWindowBytes, ushort.MaxValue)); // those that are being dropped stay for a moment
    private long _unauthenticatedBytes;
    private PublicKey? _owner;
    private volatile bool _isKnown;

    public NetworkPart Address { get; } = connection.Features.Get<IConnectionSocketFeature>()?.Socket is { AddressFamily: AddressFamily.Unix } socket
        ? NetworkPart.OfUser(SocketPlace.UserBehind(socket))
        : NetworkPart.Of(connection.RemoteEndPoint);

    /// <summary>The key that authenticated last on this connection. Written under the limiter's lock.</summary>
    public PublicKey? Owner
    {
        get => _isKnown ? _owner : null;
        set
        {
            _owner = value;
            _isKnown = true;
        }
    }

    /// <summary>A session was open on it at some time: if it misbehaves, it is an identity that does, not an address.</summary>
    public bool IsKnown => _isKnown;

    /// <summary>Its owner's party, if there are parties. Guarded by the limiter's lock.</summary>
    public Party? Party { get; set; }

    /// <summary>Its owner is a witness. Guarded by the limiter's lock.</summary>
    public bool IsPeer { get; set; }

    /// <summary>Body bytes that arrived and that no call has taken. Unit: bytes.</summary>
    public long UnreadBytes => _unread.Bytes;

    /// <summary>Sessions open on it. Guarded by the limiter's lock.</summary>
    public int Sessions { get; set; }

    /// <summary>Calls on it that have no session, yet or ever. Guarded by the limiter's lock.</summary>
    public int Pending { get; set; }

    /// <summary>Its entry in the list of connections without a session. Guarded by the limiter's lock.</summary>
    public LinkedListNode<ConnectionState>? Place { get; set; }

    /// <summary>A call has ended on it, with or without a session.</summary>
    public bool HasHadCall { get; set; }

    public long WaitingSinceMs { get; set; }

    /// <summary>Bodies being read. Guarded by the limiter's lock.</summary>
    public HashSet<BodyReader> Bodies { get; } = []; // bound: calls on a connection

    /// <summary>Identities that have calls on it. Guarded by the limiter's lock.</summary>
    public int Callers => Bodies.Select(call => call.Caller).OfType<PublicKey>().Distinct().Count();

    /// <summary>Of the TLS key that was shown on it; zeros on the Unix socket, where there is no TLS.</summary>
    public Digest Pin { get; set; }

    /// <summary>TLS came about.</summary>
    public bool HasTls { get; set; }

    /// <summary>The witness itself ended it, or it is over.</summary>
    public bool IsGone { get; set; }

    public WindowUpdates WindowUpdates { get; } = new();

    /// <summary>Sends credit to the caller. It is set when HTTP/2 begins.</summary>
    public WindowWriter? Windows { get; set; }

    /// <summary>Counts what the witness writes to the connection, and the bodies that it receives.</summary>
    public Traffic Traffic { get; } = new();

    public RoundTripProbe RoundTrips { get; } = new();

    public bool IsMemoryShort => limiter.UnreadBytes > limits.UnreadBytesMax / 2;

    public ReceiveWindow NewWindow() => new(limits.StreamWindowBytes, limits.StreamWindowBytesMax);

    public TimeProvider Time => limiter.Time;

    /// <summary>Times a call's hello. On an authenticated connection, it or the challenge may wait behind other batches.</summary>
    public ProgressTimeout NewHelloTimeout(CancellationToken cancellationToken) =>
        new(Traffic, limits.HelloTimeout, cancellationToken, IsKnown ? HelloTimeoutsMax : 1, Time);

    public void Grant(int stream, int bytes)
    {
        if (bytes > 0 && _unread.TryGrant(stream, bytes))
        {
            if (IsKnown && RoundTrips.TryBegin())
            {
                Windows?.Ping();
            }

            Windows?.Grant(stream, bytes);
        }
    }

    public void Begin(int stream)
    {
        _unread.Begin(stream);
        WindowUpdates.Begin(stream);
    }

    public void OnBody(int stream, int bytes)
    {
        if (_unread.Add(stream, bytes, out bool isBeyondWindow) is not { } added)
        {
            Expel("opened too many calls at once");
            return;
        }

        limiter.OnUnread(added);
        Traffic.OnReceived(bytes);
        _unauthenticatedBytes += bytes;
        if (!IsKnown && _unauthenticatedBytes > limits.UnauthenticatedBytesMax)
        {
            Expel("sent too much data before authenticating");
        }
        else if (isBeyondWindow)
        {
            Expel("sent more than the HTTP/2 window allows");
        }
    }

    public void OnTaken(int stream, long bytes) => limiter.OnUnread(-_unread.Take(stream, bytes));

    /// <summary>Nobody reads the stream any more.</summary>
    public void End(int stream)
    {
        limiter.OnUnread(-_unread.End(stream));
        WindowUpdates.End(stream);
        Windows?.End(stream);
    }

    /// <summary>Nothing of it counts any more.</summary>
    public void Forget() => limiter.OnUnread(-_unread.Close());

    /// <summary>It did what no client does.</summary>
    public void Expel(string why) => limiter.Expel(this, Offence.Hostile, why);

    public void Abort(string why) => connection.Abort(new ConnectionAbortedException(why));
}
