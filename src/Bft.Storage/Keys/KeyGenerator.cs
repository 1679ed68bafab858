using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Bft.Crypto;

namespace Bft.Storage;

/// <summary>Generates private keys, and writes each to a new, protected file.</summary>
internal static class KeyGenerator
{
    /// <summary>RFC 5280, 4.1.2.5: no well-defined end. The pin decides, and a pinned key must not run out by itself.</summary>
    private static readonly DateTimeOffset NoEnd = new(9999, 12, 31, 23, 59, 59, TimeSpan.Zero);

    /// <summary>Writes an Ed25519 key, and returns its public key.</summary>
    public static Crypto.PublicKey CreateSigningKey(string path)
    {
        using SecretBytes seed = new(KeyFile.SeedBytes);
        RandomNumberGenerator.Fill(seed.Span);
        KeyFile.Create(path, seed.Span);
        using Ed25519Signer signer = new(seed.Span);
        return signer.PublicKey;
    }

    /// <summary>Writes a witness's TLS key, and returns its self-signed certificate as PEM, and its pin.</summary>
    public static (string Certificate, Digest Pin) CreateTlsKey(string path, Crypto.PublicKey witness, string host)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = SelfSigned(key, witness, host);
        KeyFile.WriteProtected(path, Encoding.ASCII.GetBytes(key.ExportPkcs8PrivateKeyPem() + "\n"));
        return (certificate.ExportCertificatePem() + "\n", Sha256.Hash(certificate.PublicKey.ExportSubjectPublicKeyInfo()));
    }

    private static X509Certificate2 SelfSigned(ECDsa key, Crypto.PublicKey witness, string host)
    {
        // The index is unknown until cluster.yaml is assembled, so the key tells the certificates apart.
        CertificateRequest request = new($"CN=bft witness {witness.ToString()[..16]}", key, HashAlgorithmName.SHA256);

        // Our own clients look at the pin only; the name is for others, which take tls.pem as their root.
        SubjectAlternativeNameBuilder names = new();
        if (IPAddress.TryParse(host, out IPAddress? ip))
        {
            names.AddIpAddress(ip);
        }
        else
        {
            names.AddDnsName(host);
        }

        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(certificateAuthority: false, hasPathLengthConstraint: false, 0, critical: true));
        return request.CreateSelfSigned(TimeProvider.System.GetUtcNow().AddDays(-1), NoEnd);
    }
}
