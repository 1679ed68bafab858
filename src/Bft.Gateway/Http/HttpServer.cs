using System.Net;
using System.Net.Security;
using Bft.ServiceDefaults;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Bft.Gateway;

/// <summary>Sets up the web server.</summary>
internal sealed class HttpServer(
    HttpApi api, Access access, GatewayOptions options, Limits limits, RunLifetime lifetime, Monitoring monitoring)
{
    private const int StreamsPerConnection = 100;

    private int _requests;

    /// <exception cref="IOException">The address is taken, or is not this machine's.</exception>
    public async Task<IListener> StartAsync(IPEndPoint address, int connectionsMax)
    {
        WebApplication server = Build(address, connectionsMax);
        try
        {
            await server.StartAsync(CancellationToken.None);
            return new Listener(server);
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    private WebApplication Build(IPEndPoint address, int connectionsMax)
    {
        WebApplicationBuilder builder = WebHosts.CreateBuilder();
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxRequestBodySize = limits.PacketBytes;
            kestrel.Limits.RequestHeadersTimeout = TimeSpan.FromSeconds(10);
            kestrel.Limits.MinResponseDataRate = null; // A slow reader is slowed, and not cut off.
            kestrel.Limits.MinRequestBodyDataRate = null; // RequestBodies ends a body that makes no progress.

            // An upload that waits for memory must not use up the window of the others on its connection.
            kestrel.Limits.Http2.MaxStreamsPerConnection = StreamsPerConnection;
            kestrel.Limits.Http2.InitialStreamWindowSize = 64 * 1024;
            kestrel.Limits.Http2.InitialConnectionWindowSize = StreamsPerConnection * 64 * 1024;
            kestrel.Listen(address, listen =>
            {
                // A browser opens only six connections to a host, and speaks HTTP/2 only with TLS.
                listen.Protocols = access.Certificate is null ? HttpProtocols.Http1 : HttpProtocols.Http1AndHttp2;
                if (options.PublicTopics.Count > 0)
                {
                    AddressConnections addresses = new(connectionsMax, limits.PublicPerAddress, monitoring);
                    listen.Use(next => connection => addresses.ServeAsync(connection, next));
                }

                if (access.Certificate is not null)
                {
                    listen.UseHttps(new TlsHandshakeCallbackOptions
                    {
                        OnConnection = _ => new(new SslServerAuthenticationOptions { ServerCertificateContext = access.Certificate }),
                    });
                }

                listen.Use(next => connection =>
                    BodilessPosts.ServeAsync(connection, next, kestrel.Limits.RequestHeadersTimeout, lifetime.Stopping));
            });
        });
        BoundedTransport.AddTo<DrainingTransport>(builder.Services, connectionsMax);
        WebApplication server = builder.Build();
        server.UseWebSockets();
        server.Run(http => ServeAsync(http, connectionsMax));
        return server;
    }

    /// <summary>With HTTP/2, the limit on connections no longer bounds the requests, so it applies to them too.</summary>
    private async Task ServeAsync(HttpContext http, int requestsMax)
    {
        try
        {
            // A request of HTTP/1.1 has a connection of its own, although it may begin before the last one there is counted out.
            bool isWithin = Interlocked.Increment(ref _requests) <= requestsMax;
            await api.ServeAsync(http, hasRoom: isWithin || !Microsoft.AspNetCore.Http.HttpProtocol.IsHttp2(http.Request.Protocol));
        }
        finally
        {
            Interlocked.Decrement(ref _requests);
        }
    }

    private sealed class Listener(WebApplication server) : IListener
    {
        public string Url { get; } = server.Urls.Single();

        public Task StopAsync(CancellationToken cancellationToken) => server.StopAsync(cancellationToken);

        public ValueTask DisposeAsync() => server.DisposeAsync();
    }
}
