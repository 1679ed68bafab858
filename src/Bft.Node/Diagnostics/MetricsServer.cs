using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Bft.Node;

/// <summary>Serves the metrics over HTTP, in plain text and to everybody who reaches the address: it is the operator's, and off unless one is given.</summary>
internal static class MetricsServer
{
    public const int SocketsMax = ConnectionsMax + 1;

    private const int ConnectionsMax = 16;
    private const int HeaderBytesMax = 8 * 1024;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(10);

    /// <summary>Null without an address.</summary>
    /// <exception cref="NodeFailure">The address is taken, or not this machine's.</exception>
    public static async Task<WebApplication?> StartAsync(IPEndPoint? address, MetricsPage page)
    {
        if (address is null)
        {
            return null;
        }

        WebApplicationBuilder builder = WebHosts.CreateBuilder();
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxConcurrentConnections = ConnectionsMax;
            kestrel.Limits.MaxRequestBodySize = 0;
            kestrel.Limits.MaxRequestHeadersTotalSize = HeaderBytesMax;
            kestrel.Limits.RequestHeadersTimeout = Patience;
            kestrel.Listen(address, listen => listen.Protocols = HttpProtocols.Http1);
        });
        BoundedTransport.AddTo(builder.Services, SocketsMax);
        WebApplication server = builder.Build();
        server.Run(context => AnswerAsync(context, page));
        try
        {
            await server.StartAsync();
            return server;
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            await server.DisposeAsync();
            int exitCode = error.InnerException is AddressInUseException ? NodeExitCode.PortTaken : NodeExitCode.Settings;
            throw new NodeFailure(exitCode, $"Cannot serve metrics on {address}: {error.Message.TrimEnd('.')}. Choose "
                + "another address of this machine with --metrics IP:PORT.", error);
        }
    }

    private static Task AnswerAsync(HttpContext context, MetricsPage page)
    {
        if (context.Request.Path != "/metrics" || !HttpMethods.IsGet(context.Request.Method))
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return context.Response.WriteAsync("GET /metrics\n");
        }

        context.Response.ContentType = MetricsPage.ContentType;
        return context.Response.WriteAsync(page.Now());
    }
}
