using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Bft.ServiceDefaults;

/// <summary>Kestrel's socket transport, which accepts a connection only while fewer than a given number are open.</summary>
/// <remarks>
/// Kestrel applies its own limit after it has accepted a connection, so a burst could use up the file descriptors that
/// the journal needs. Here the excess waits in the kernel's backlog. Each further listener can exceed the limit by one.
/// </remarks>
internal sealed class BoundedTransport(IConnectionListenerFactory transport, int socketsMax) : IConnectionListenerFactory
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly Lock _lock = new();
    private readonly List<Socket> _accepted = []; // bound: socketsMax, and one for each further listener

    /// <summary>Replaces the transport of a host that uses Kestrel.</summary>
    public static void AddTo(IServiceCollection services, int socketsMax) => AddTo<SocketTransportFactory>(services, socketsMax);

    /// <summary>Does so with another transport, whose connections must have their sockets as a feature.</summary>
    public static void AddTo<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TTransport>(
        IServiceCollection services, int socketsMax)
        where TTransport : IConnectionListenerFactory => services
        .RemoveAll<IConnectionListenerFactory>()
        .AddSingleton<IConnectionListenerFactory>(provider =>
            new BoundedTransport(ActivatorUtilities.CreateInstance<TTransport>(provider), socketsMax));

    public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new Listener(this, await transport.BindAsync(endpoint, cancellationToken));

    private bool HasRoom()
    {
        lock (_lock)
        {
            // A connection reports its end before its socket is closed, so only the socket knows.
            return _accepted.Count < socketsMax
                || (_accepted.RemoveAll(socket => socket.SafeHandle.IsClosed) > 0 && _accepted.Count < socketsMax);
        }
    }

    private void Add(ConnectionContext connection)
    {
        lock (_lock)
        {
            // Closed sockets make room before the list grows, so that its size follows the open connections.
            if (_accepted.Count == _accepted.Capacity)
            {
                _accepted.RemoveAll(socket => socket.SafeHandle.IsClosed);
                _accepted.EnsureCapacity(2 * _accepted.Count);
            }

            _accepted.Add(connection.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket);
        }
    }

    private sealed class Listener(BoundedTransport owner, IConnectionListener inner) : IConnectionListener
    {
        private volatile bool _isUnbound;

        public EndPoint EndPoint => inner.EndPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (!_isUnbound && !owner.HasRoom())
            {
                await Task.Delay(PollInterval, TimeProvider.System, cancellationToken);
            }

            ConnectionContext? connection = await inner.AcceptAsync(cancellationToken);
            if (connection is not null)
            {
                owner.Add(connection);
            }

            return connection;
        }

        public async ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            await inner.UnbindAsync(cancellationToken);
            _isUnbound = true;
        }

        public ValueTask DisposeAsync() => inner.DisposeAsync();
    }
}
