using System.Globalization;

namespace Bft.Configuration;

/// <summary>Reads the address of a witness.</summary>
internal static class WitnessAddress
{
    public const string Advice = "Write https://HOST:PORT or HOST:PORT, with brackets around an IPv6 address.";

    /// <summary>Reads https://HOST, https://HOST:PORT or HOST:PORT. Returns null for anything else.</summary>
    public static Uri? Parse(string text)
    {
        string bare = text.Trim();
        string port = bare[(bare.LastIndexOf(':') + 1)..];
        bool isHostAndPort = port.Length is > 0 && port.Length < bare.Length && port.All(char.IsAsciiDigit)
            && !bare.Contains('/', StringComparison.Ordinal);
        return Https(text) ?? (isHostAndPort ? Https($"https://{bare}") : null);
    }

    /// <summary>Says why others could not use this as a new witness's address. Returns null if they can.</summary>
    /// <remarks>cluster.yaml is not held to this, because earlier versions accepted such addresses there.</remarks>
    public static string? WhyUnusable(Uri address) =>
        address.UserInfo.Length + address.Query.Length + address.Fragment.Length > 0
            ? $"the address must have only a host and a port. {Advice}"
        : address.Port == 0 ? "the port must be from 1 to 65535."
        : !HasValidHost(address) ? $"'{address.Host}' is not a valid host name."
        : address.Host is "0.0.0.0" or "[::]"
            ? $"nobody can connect to {address.Host}. Give the name or IP address at which others reach the witness. "
                + "`bft node --listen` chooses where it listens."
        : null;

    /// <summary>Tells whether the host is an IP address, or a name that a TLS certificate can contain.</summary>
    public static bool HasValidHost(Uri address)
    {
        try
        {
            return address.HostNameType is UriHostNameType.IPv4 or UriHostNameType.IPv6
                || Uri.CheckHostName(new IdnMapping().GetAscii(address.IdnHost)) == UriHostNameType.Dns;
        }
        catch (Exception error) when (error is ArgumentException or UriFormatException)
        {
            return false;
        }
    }

    private static Uri? Https(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? address)
        && address.Scheme == Uri.UriSchemeHttps && address.AbsolutePath == "/"
            ? address
            : null;
}
