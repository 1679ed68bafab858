using System.Security.Cryptography.X509Certificates;

namespace Bft.Wire.Dialing;

/// <summary>Lets TLS work for a user who has no home directory, such as an arbitrary user id in a container.</summary>
/// <remarks>
/// On Linux the runtime looks for certificate stores below the home directory whenever it builds a chain, whatever the
/// policy says. The directory need not exist, but without HOME or a passwd entry every handshake fails.
/// </remarks>
internal static class UserCertificateStores
{
    private const string Home = "HOME";
    private static readonly Lock Gate = new();

    /// <summary>Call it before the first handshake. It does nothing for a user who has a home directory.</summary>
    public static void EnsureLocated()
    {
        lock (Gate)
        {
            string? home = Environment.GetEnvironmentVariable(Home);
            if (!OperatingSystem.IsLinux() || !string.IsNullOrEmpty(home) || TryOpen())
            {
                return;
            }

            // The runtime remembers the location, so the variable is needed only for a moment.
            Environment.SetEnvironmentVariable(Home, "/nonexistent");
            TryOpen();
            Environment.SetEnvironmentVariable(Home, home);
        }
    }

    private static bool TryOpen()
    {
        try
        {
            using X509Store store = new(StoreName.My, StoreLocation.CurrentUser, OpenFlags.ReadOnly);
            return true;
        }
        catch (Exception error) when (error is InvalidOperationException or System.Security.Cryptography.CryptographicException)
        {
            return false;
        }
    }
}
