using Bft.Configuration;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Storage;

namespace Bft.Client;

/// <summary>The ways to one witness: one for publishing, shared with other clients, and a connection for receiving, so that neither waits behind the other's bytes; each over its Unix socket when that is on this host.</summary>
internal sealed class WitnessConnection : IDisposable
{
    private const int AvoidedMs = 30_000;

    private readonly LocalSocket? _socket;
    private readonly SharedRoute _publishing;
    private readonly SharedRoute? _publishingNear; // over the socket; null without one
    private readonly Route _receiving;
    private readonly Route? _receivingNear;
    private volatile bool _hasServed;
    private long _avoidedUntil;

    public WitnessConnection(WitnessEntry entry, ClusterLimits limits, TimeSpan connectTimeout, Action<ClientNotice> notify, Uri? proxy = null)
    {
        Witness = entry.Index;
        ConnectTimeout = connectTimeout;
        _socket = entry.Socket is { } path ? new LocalSocket(path, why => notify(new SocketPassedOver(entry.Index, path, why))) : null;
        _publishing = new SharedRoute(entry, limits, connectTimeout, notify, proxy: proxy);
        _receiving = new Route(entry, limits, connectTimeout, notify, proxy: proxy);
        if (_socket is not null)
        {
            _publishingNear = new SharedRoute(entry, limits, connectTimeout, notify, isNear: true);
            _receivingNear = new Route(entry, limits, connectTimeout, notify, _socket);
        }
    }

    public WitnessIndex Witness { get; }

    public TimeSpan ConnectTimeout { get; }

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>For the next call that publishes. What is of no use now may be so for the next one.</summary>
    public Route Publishing => IsNear && _publishingNear!.IsThere ? _publishingNear.Route : _publishing.Route;

    /// <inheritdoc cref="Publishing"/>
    public Route Receiving => IsNear ? _receivingNear! : _receiving;

    /// <summary>For the next question, such as a status or a listing.</summary>
    /// <remarks>
    /// A witness writes a whole batch before it turns to another call, even if the batch's call has ended meanwhile. That
    /// takes long on a slow line.
    /// </remarks>
    public Route Asking => _hasServed ? Publishing : Receiving;

    /// <summary>The bytes received on the connections for reading.</summary>
    public long BytesReceived => _receiving.Traffic.Received + (_receivingNear?.Traffic.Received ?? 0);

    public long BytesTransferred => _receiving.Traffic.Total + _publishing.Route.Traffic.Total
        + (_receivingNear?.Traffic.Total ?? 0) + (_publishingNear?.Route.Traffic.Total ?? 0);

    /// <summary>Whether new subscriptions should begin with another witness.</summary>
    public bool IsAvoided => Time.MonotonicMs < Volatile.Read(ref _avoidedUntil);

    private bool IsNear => _socket?.IsThere() == true;

    /// <summary>A subscription asks this witness for batches.</summary>
    public void OnServing() => _hasServed = true;

    /// <summary>A subscription has had to leave this witness.</summary>
    public void OnLost() => Volatile.Write(ref _avoidedUntil, Time.MonotonicMs + AvoidedMs);

    public void Dispose()
    {
        _publishing.Dispose();
        _publishingNear?.Dispose();
        _receiving.Dispose();
        _receivingNear?.Dispose();
    }
}
