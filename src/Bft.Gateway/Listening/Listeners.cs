using System.Net;

namespace Bft.Gateway;

/// <summary>The open address of one protocol.</summary>
internal interface IListener : IAsyncDisposable
{
    string Url { get; }

    /// <summary>Waits until its clients have gone, which <see cref="RunLifetime.Stopping"/> has asked them to.</summary>
    Task StopAsync(CancellationToken cancellationToken);
}

/// <summary>A protocol that the web server carries in WebSockets.</summary>
internal interface IWebSocketServer
{
    string Subprotocol { get; }

    Task ServeAsync(Transport transport);
}

/// <summary>Opens addresses for the protocols that run over TCP, with the gateway's certificate and its check of local users.</summary>
internal sealed class Listeners(Access access, RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
    /// <param name="protocol">Its name, for the log and the URL.</param>
    /// <param name="address">Where to listen.</param>
    /// <param name="connectionsMax">Further connections are refused.</param>
    /// <param name="serve">Serves one connection, until the client has gone or the gateway stops.</param>
    /// <exception cref="IOException">The address is taken, or is not this machine's.</exception>
    public IListener Open(string protocol, IPEndPoint address, int connectionsMax, Func<Transport, Task> serve)
    {
        ClientListener listener = new(Sockets.Listen(address), protocol, connectionsMax, serve, access, lifetime, monitoring, time);
        listener.Start();
        return listener;
    }
}
