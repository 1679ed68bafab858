using System.Net;
using System.Net.Sockets;
using Bft.Client;
using Bft.Protocol.Receipts;
using Bft.ServiceDefaults;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Bft.Cli.Dashboard;

/// <summary>Serves the dashboard's files and its API on loopback, to that page alone.</summary>
internal sealed class DashboardServer : IAsyncDisposable
{
    public const int DefaultPort = 7480;

    private const string Policy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
        + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

    private readonly WebApplication _server;
    private readonly TimeProvider _time;
    private readonly bool _allowsAnyLocalUser;
    private DashboardApi _api;

    private DashboardServer(WebApplication server, BftClient client, TimeProvider time, bool allowsAnyLocalUser)
    {
        _server = server;
        _time = time;
        _api = new DashboardApi(client, time);
        _allowsAnyLocalUser = allowsAnyLocalUser;
    }

    public Uri Address => new(_server.Urls.First());

    /// <param name="client">Reads and verifies.</param>
    /// <param name="time">Gives the ages and rates, and ends slow requests.</param>
    /// <param name="port">Null for the default port, or any other if that is taken.</param>
    /// <param name="allowsAnyLocalUser">Whether users other than root and this process's may read.</param>
    /// <exception cref="CommandException">The port cannot be used.</exception>
    public static async Task<DashboardServer> StartAsync(BftClient client, TimeProvider time, int? port, bool allowsAnyLocalUser = false)
    {
        WebApplicationBuilder builder = WebHosts.CreateBuilder();
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxConcurrentConnections = 64;
            kestrel.Limits.MaxRequestBodySize = Receipt.LengthMax;
            kestrel.Listen(IPAddress.Loopback, port ?? DefaultPort);
        });
        DashboardServer dashboard = new(builder.Build(), client, time, allowsAnyLocalUser);
        dashboard._server.Run(dashboard.AnswerAsync);
        try
        {
            await dashboard._server.StartAsync();
            return dashboard;
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            await dashboard.DisposeAsync();
            return port is null
                ? await StartAsync(client, time, 0, allowsAnyLocalUser)
                : throw new CommandException(ExitCode.Machine, $"cannot listen on 127.0.0.1:{port}: {error.GetBaseException().Message}. Choose another --port.");
        }
    }

    /// <summary>Answers further requests with another client. The caller may then dispose the previous one.</summary>
    public ValueTask UseAsync(BftClient client) => Interlocked.Exchange(ref _api, new DashboardApi(client, _time)).DisposeAsync();

    public async ValueTask DisposeAsync()
    {
        await _server.StopAsync(new CancellationToken(canceled: true));
        await _server.DisposeAsync();
        await _api.DisposeAsync();
    }

    /// <summary>
    /// Another site could reach this port through the user's browser, by a DNS name that points here or by a request
    /// across origins. The port is not compared, so that a tunnel may use another one.
    /// </summary>
    private static bool IsOwnPage(HttpRequest request) =>
        request.Host.Host.ToLowerInvariant() is "127.0.0.1" or "localhost" or "[::1]"
        && (request.Headers.Origin.Count == 0 || string.Equals(request.Headers.Origin, $"http://{request.Host}", StringComparison.OrdinalIgnoreCase))
        && (request.Path == "/" || request.Headers["Sec-Fetch-Site"].ToString() is "" or "same-origin" or "none");

    private static async Task SendFileAsync(HttpContext http)
    {
        string name = http.Request.Path.Value is ['/', _, ..] path ? path[1..] : "index.html";
        await using Stream? file = HttpMethods.IsGet(http.Request.Method) ? typeof(DashboardServer).Assembly.GetManifestResourceStream($"page/{name}") : null;
        if (file is null)
        {
            http.Response.StatusCode = StatusCodes.Status404NotFound;
            return;
        }

        http.Response.ContentType = Path.GetExtension(name) switch
        {
            ".js" => "text/javascript; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".svg" => "image/svg+xml",
            _ => "text/html; charset=utf-8",
        };
        await file.CopyToAsync(http.Response.Body, http.RequestAborted);
    }

    private string? WhyRefused(HttpContext http)
    {
        IPEndPoint server = new(http.Connection.LocalIpAddress!, http.Connection.LocalPort);
        IPEndPoint client = new(http.Connection.RemoteIpAddress!, http.Connection.RemotePort);
        if (!_allowsAnyLocalUser && PeerLogin.WhyRefused(server, client) is { } reason)
        {
            return $"{reason} `bft dashboard {PeerLogin.Option}` lets every local user read with its key.";
        }

        return IsOwnPage(http.Request) ? null : "The dashboard answers only its own page, opened as 127.0.0.1 or localhost.";
    }

    private Task AnswerAsync(HttpContext http)
    {
        IHeaderDictionary headers = http.Response.Headers;
        (headers.ContentSecurityPolicy, headers.XContentTypeOptions, headers.CacheControl) = (Policy, "nosniff", "no-store");
        if (WhyRefused(http) is { } reason)
        {
            (http.Response.StatusCode, http.Response.ContentType) = (StatusCodes.Status403Forbidden, "text/plain");
            return http.Response.WriteAsync($"{reason}\n", http.RequestAborted);
        }

        return http.Request.Path.StartsWithSegments("/api", StringComparison.Ordinal) ? _api.AnswerAsync(http) : SendFileAsync(http);
    }
}
