using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Bft.ServiceDefaults;

/// <summary>Serves the metrics and the health checks over HTTP, in plain text and to everybody who reaches the address: it is the operator's, and off unless one is given.</summary>
internal static class MetricsServer
{
    public const int SocketsMax = ConnectionsMax + 1;

    private const int ConnectionsMax = 16;
    private const int HeaderBytesMax = 8 * 1024;
    private static readonly TimeSpan HeadersTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Null without an address.</summary>
    /// <exception cref="MetricsAddressException">The address is taken, or not this machine's.</exception>
    public static async Task<WebApplication?> StartAsync(IPEndPoint? address, TelemetryExport? telemetry, Func<Probe> probe)
    {
        if (address is null || telemetry is null)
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
            kestrel.Limits.RequestHeadersTimeout = HeadersTimeout;
            kestrel.Listen(address, listen => listen.Protocols = HttpProtocols.Http1);
        });
        BoundedTransport.AddTo(builder.Services, SocketsMax);
        WebApplication server = builder.Build();
        server.Use(KeepReleasedFormatAsync);
        server.UseOpenTelemetryPrometheusScrapingEndpoint(
            telemetry.Metrics, context => context.Request.Path == "/metrics" && HttpMethods.IsGet(context.Request.Method),
            path: null, configureBranchedPipeline: null, optionsName: null);
        server.Run(context => AnswerAsync(context, probe()));
        try
        {
            await server.StartAsync();
            return server;
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            await server.DisposeAsync();
            throw new MetricsAddressException(address, error);
        }
    }

    /// <summary>Scripts search the page for "name value". The exporter would write "name{} value", or another format.</summary>
    private static async Task KeepReleasedFormatAsync(HttpContext context, RequestDelegate next)
    {
        (context.Request.Headers.Accept, context.Request.Headers.AcceptEncoding) = (default, default);
        Stream response = context.Response.Body;
        using MemoryStream page = new();
        context.Response.Body = page;
        await next(context);
        (context.Response.Body, context.Response.ContentLength) = (response, null);
        await context.Response.WriteAsync(Encoding.UTF8.GetString(page.ToArray()).Replace("{} ", " ", StringComparison.Ordinal), context.RequestAborted);
    }

    private static Task AnswerAsync(HttpContext context, Probe probe)
    {
        bool isRead = HttpMethods.IsGet(context.Request.Method) || HttpMethods.IsHead(context.Request.Method);
        bool? isGood = !isRead ? null : context.Request.Path.Value switch
        {
            "/healthz" => probe.IsAlive,
            "/readyz" => probe.IsReady,
            _ => null,
        };
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.StatusCode = isGood switch
        {
            true => StatusCodes.Status200OK,
            false => StatusCodes.Status503ServiceUnavailable,
            null => StatusCodes.Status404NotFound,
        };
        return context.Response.WriteAsync(isGood is null ? "GET /metrics, /healthz or /readyz\n" : $"{probe.State}\n");
    }
}

/// <summary>The metrics cannot be served on their address. The message says what to do.</summary>
internal sealed class MetricsAddressException(IPEndPoint address, Exception cause) : Exception(
    $"Cannot serve metrics on {address}: {cause.Message.TrimEnd('.')}. Choose another address of this machine with "
    + "--metrics IP:PORT.", cause)
{
    public bool IsInUse => GetBaseException() is SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse };
}

/// <summary>The answers to the health checks.</summary>
/// <param name="IsAlive">Whether the process makes progress.</param>
/// <param name="IsReady">Whether it does its job.</param>
/// <param name="State">A word for people.</param>
internal readonly record struct Probe(bool IsAlive, bool IsReady, string State);
