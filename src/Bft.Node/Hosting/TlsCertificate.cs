using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Storage;
using Bft.Wire.Dialing;

namespace Bft.Node;

/// <summary>The witness's TLS certificate and key, checked against its pin and proven in a trial handshake.</summary>
internal sealed class TlsCertificate : IDisposable
{
    private readonly SslStreamCertificateContext _context;

    private TlsCertificate(X509Certificate2 certificate)
    {
        UserCertificateStores.EnsureLocated();

        // Unless it is offline, the runtime downloads the issuer and the OCSP response that the certificate names.
        _context = SslStreamCertificateContext.Create(certificate, additionalCertificates: null, offline: true);
        Pin = PinnedChannel.PinOf(certificate);
    }

    public Digest Pin { get; }

    /// <exception cref="NodeFailure">The files cannot be used, or do not match the pin.</exception>
    /// <exception cref="KeyFileException">The key file is missing or accessible to others.</exception>
    public static TlsCertificate Load(NodeOptions options, WitnessEntry self, bool isListed = true)
    {
        (string certificatePath, string keyPath) = PathsOf(options);
        X509Certificate2 certificate = Read(certificatePath, keyPath, options.KeyPermissions);
        if (PinnedChannel.PinOf(certificate) is var pin && !self.Accepts(pin))
        {
            certificate.Dispose();
            throw new NodeFailure(NodeExitCode.Key,
                $"{certificatePath}: {(isListed ? "cluster.yaml" : "the last change of committee")} pins {self.Pin}"
                + $"{(self.NextPin is { } next ? $" and {next}" : "")} "
                + $"for witness {self.Index}, but this certificate has the pin {pin}. "
                + $"Use the matching certificate, or {(isListed ? "update the pin" : "list the witness under followers")} in every copy "
                + "of cluster.yaml.");
        }

        try
        {
            TlsCertificate loaded = new(certificate);
            TrialHandshake.Run(loaded.ServerOptions(), pin);
            return loaded;
        }
        catch (Exception cause)
        {
            certificate.Dispose();
            throw new NodeFailure(NodeExitCode.Key,
                $"A trial TLS 1.3 handshake with the certificate {certificatePath} failed, so nobody could connect to "
                + "this witness. Use an ECDSA P-256 key, and check that this host's OpenSSL configuration allows "
                + $"TLS 1.3. The cause was: {cause.GetBaseException().Message}", cause);
        }
    }

    /// <summary>The options for one handshake. Clients prove their keys in each call, and are asked for no certificate.</summary>
    public SslServerAuthenticationOptions ServerOptions() => new()
    {
        ServerCertificateContext = _context,
        EnabledSslProtocols = SslProtocols.Tls13,
        ApplicationProtocols = [SslApplicationProtocol.Http2],
        ClientCertificateRequired = false,
        CertificateChainPolicy = PinnedChannel.OfflineChainPolicy(),
        AllowTlsResume = false, // Every connection shall see the key that it compares with the pin.
    };

    public static (string Certificate, string Key) PathsOf(NodeOptions options)
    {
        string directory = Path.GetDirectoryName(Path.GetFullPath(options.KeyFile))!;
        return (options.TlsCertificateFile ?? Path.Combine(directory, "tls.crt"), options.TlsKeyFile ?? Path.Combine(directory, "tls.key"));
    }

    public void Dispose() => _context.TargetCertificate.Dispose();

    private static X509Certificate2 Read(string certificatePath, string keyPath, KeyPermissions permissions)
    {
        using SecretBytes key = KeyFile.ReadProtected(keyPath, permissions);
        char[] keyText = new char[Encoding.ASCII.GetCharCount(key.Span)];
        try
        {
            Encoding.ASCII.GetChars(key.Span, keyText);
            return X509Certificate2.CreateFromPem(File.ReadAllText(certificatePath), keyText);
        }
        catch (Exception cause) when (cause is CryptographicException or ArgumentException or IOException or UnauthorizedAccessException)
        {
            string advice = cause switch
            {
                FileNotFoundException or DirectoryNotFoundException =>
                    "The certificate file does not exist. Copy it there from the witness's folder.",
                UnauthorizedAccessException => "The certificate must be a file that this user may read.",
                IOException => $"The certificate file cannot be read: {cause.Message}",
                _ => "Both files must be in PEM format, and the key must be unencrypted and belong to the certificate.",
            };
            throw new NodeFailure(
                NodeExitCode.Key, $"Cannot load the TLS certificate from {certificatePath} and {keyPath}. {advice}", cause);
        }
        finally
        {
            Array.Clear(keyText);
        }
    }
}
