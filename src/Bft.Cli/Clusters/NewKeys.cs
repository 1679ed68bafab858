using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Storage;

namespace Bft.Cli.Clusters;

/// <summary>Generates the keys of clients and witnesses.</summary>
internal static class NewKeys
{
    /// <summary>RFC 5280, 4.1.2.5: no well-defined end. The pin decides, and a pinned key must not run out by itself.</summary>
    private static readonly DateTimeOffset NoEnd = new(9999, 12, 31, 23, 59, 59, TimeSpan.Zero);

    /// <summary>Adds a file with a new Ed25519 key.</summary>
    public static Crypto.PublicKey AddKey(NewFiles files, string path)
    {
        using SecretBytes seed = new(KeyFile.SeedBytes);
        RandomNumberGenerator.Fill(seed.Span);
        KeyFile.Create(files.Add(path), seed.Span);
        using Ed25519Signer signer = new(seed.Span);
        return signer.PublicKey;
    }

    /// <summary>Adds a witness's signing key, TLS key and TLS certificate to its directory.</summary>
    public static WitnessEntry AddWitness(NewFiles files, string directory, int index, Uri address)
    {
        Crypto.PublicKey key = AddKey(files, Path.Combine(directory, ClusterFolder.WitnessKeyName));
        using ECDsa tlsKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = SelfSigned(tlsKey, key, address.IdnHost);
        KeyFile.WriteProtected(
            files.Add(Path.Combine(directory, ClusterFolder.TlsKeyName)), Encoding.ASCII.GetBytes(tlsKey.ExportPkcs8PrivateKeyPem() + "\n"));
        files.AddText(Path.Combine(directory, ClusterFolder.TlsCertificateName), certificate.ExportCertificatePem() + "\n");
        return new WitnessEntry(new WitnessIndex(index), address, key, Sha256.Hash(certificate.PublicKey.ExportSubjectPublicKeyInfo()));
    }

    /// <summary>Loads a key file as a witness or client would, and returns its public key.</summary>
    /// <exception cref="KeyFileException">The file is malformed, or it or its directory is not private.</exception>
    public static Crypto.PublicKey PublicKeyIn(string path, KeyPermissions permissions)
    {
        using SecretBytes seed = KeyFile.Load(path, permissions);
        using Ed25519Signer signer = new(seed.Span);
        return signer.PublicKey;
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
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), NoEnd);
    }
}
