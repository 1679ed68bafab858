using System.Net;

namespace Bft.Wire.Dialing;

/// <summary>The address of an HTTP CONNECT proxy, with an optional user name and password.</summary>
internal static class ProxyAddress
{
    /// <summary>Returns a sentence that says what is wrong, or null. It never repeats the password.</summary>
    public static string? WhyIllegal(Uri? proxy) =>
        proxy is null || (proxy.IsAbsoluteUri && proxy.Scheme == Uri.UriSchemeHttp && proxy.PathAndQuery == "/")
            ? null
            : "The proxy must have the form http://HOST:PORT or http://USER:PASSWORD@HOST:PORT.";

    /// <summary>Moves the credentials out of the address, because the runtime repeats the address in its errors.</summary>
    public static WebProxy ToWebProxy(Uri proxy)
    {
        string[] user = proxy.UserInfo.Split(':', 2);
        return new WebProxy(new Uri($"http://{proxy.Authority}"))
        {
            Credentials = proxy.UserInfo.Length == 0
                ? null
                : new NetworkCredential(Uri.UnescapeDataString(user[0]), Uri.UnescapeDataString(user.ElementAtOrDefault(1) ?? "")),
        };
    }
}
