using System.Net;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>Checks who is asking. Without the checks of Host and Origin, any web page could publish through a browser.</summary>
internal sealed class RequestGuard(Access access, GatewayOptions options)
{
    /// <exception cref="Problem">The gateway has no users file, and another user of this machine is asking.</exception>
    public void CheckLocalUser(ConnectionInfo connection)
    {
        IPEndPoint server = new(connection.LocalIpAddress!, connection.LocalPort);
        if (access.WhyRefused(server, new IPEndPoint(connection.RemoteIpAddress!, connection.RemotePort)) is { } reason)
        {
            throw new Problem(403, reason);
        }
    }

    /// <exception cref="Problem">The request comes from another site, or by another name.</exception>
    public void CheckSite(HttpContext http)
    {
        string host = http.Request.Host.Host.Trim('[', ']');
        bool isLocal = host.Equals("localhost", StringComparison.OrdinalIgnoreCase) || (IPAddress.TryParse(host, out IPAddress? address) && IPAddress.IsLoopback(address));

        // Without TLS nothing names the gateway. A web page that points its own name here still has no password.
        bool takesAnyName = options is { AllowsPlaintext: true, Users: not null };
        if (!isLocal && !takesAnyName
            && !(Uri.CheckHostName(host) != UriHostNameType.Unknown && access.Certificate?.TargetCertificate.MatchesHostname(host) == true))
        {
            throw new Problem(403, "The Host header must name a loopback address, localhost, or a name in the gateway's certificate.");
        }

        string? origin = http.Request.Headers.Origin;
        if (origin is not null && options.AllowedOrigins.Contains(origin, StringComparer.OrdinalIgnoreCase))
        {
            IHeaderDictionary headers = http.Response.Headers;
            (headers.AccessControlAllowOrigin, headers.AccessControlAllowCredentials, headers.Vary) = (origin, "true", "Origin");
            (headers.AccessControlAllowMethods, headers.AccessControlAllowHeaders) = ("GET, POST, DELETE", http.Request.Headers.AccessControlRequestHeaders);
            return;
        }

        bool isOwn = origin is null
            ? http.Request.Headers["Sec-Fetch-Site"].ToString() is "" or "none" or "same-origin"
            : origin.Split("://") is ["http" or "https", var authority] && authority.Equals(http.Request.Host.Value, StringComparison.OrdinalIgnoreCase);
        if (!isOwn)
        {
            throw new Problem(403, "The request comes from a web page that is not allowed. Start the gateway with --allow-origin for it.");
        }
    }

    /// <exception cref="Problem">The credentials are missing or wrong.</exception>
    public async Task<User> AuthenticateAsync(HttpContext http)
    {
        byte[] pair = http.Request.Headers.Authorization.ToString().Split(' ') is [var scheme, var text]
            && scheme.Equals("Basic", StringComparison.OrdinalIgnoreCase) && System.Buffers.Text.Base64.IsValid(text) ? Convert.FromBase64String(text) : [];
        int colon = Array.IndexOf(pair, (byte)':');
        if (await access.AuthenticateAsync(colon < 0 ? null : Encoding.UTF8.GetString(pair, 0, colon), pair[(colon + 1)..], http.RequestAborted) is { } user)
        {
            return user;
        }

        http.Response.Headers.WWWAuthenticate = "Basic realm=\"bft\", charset=\"UTF-8\"";
        throw new Problem(401, "The name or the password is missing or wrong.");
    }
}
