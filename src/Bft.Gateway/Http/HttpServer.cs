using System.Net;
using System.Net.Security;
using Bft.ServiceDefaults;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Bft.Gateway;

/// <summary>Sets up the web server.</summary>
internal static class HttpServer
{
    public static WebApplication Build(Hub hub, HttpApi api, IPEndPoint address, int connectionsMax)
    {
        WebApplicationBuilder builder = WebHosts.CreateBuilder();
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxRequestBodySize = hub.Limits.PacketBytes;
            kestrel.Limits.RequestHeadersTimeout = TimeSpan.FromSeconds(10);
            kestrel.Limits.MinResponseDataRate = null; // A slow reader is slowed, and not cut off.
            kestrel.Limits.MinRequestBodyDataRate = null; // Requests.BodyAsync ends a body that makes no progress.
            kestrel.Listen(address, listen =>
            {
                listen.Protocols = HttpProtocols.Http1;
                if (hub.Options.PublicTopics.Count > 0)
                {
                    AddressConnections addresses = new(connectionsMax, hub.Limits.PublicPerAddress, hub.Monitoring);
                    listen.Use(next => connection => addresses.ServeAsync(connection, next));
                }

                if (hub.Access.Certificate is not null)
                {
                    listen.UseHttps(new TlsHandshakeCallbackOptions
                    {
                        OnConnection = _ => new(new SslServerAuthenticationOptions { ServerCertificateContext = hub.Access.Certificate }),
                    });
                }

                listen.Use(next => connection =>
                    BodilessPosts.ServeAsync(connection, next, kestrel.Limits.RequestHeadersTimeout, hub.Stopping));
            });
        });
        BoundedTransport.AddTo<DrainingTransport>(builder.Services, connectionsMax);
        WebApplication server = builder.Build();
        server.UseWebSockets();
        server.Run(api.ServeAsync);
        return server;
    }
}
