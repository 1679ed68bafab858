using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Bft.Crypto;
using PublicKey = Bft.Crypto.PublicKey;

namespace Bft.Compatibility.Tests;

/// <summary>Derives every key of the fixtures from its owner's name, so that no private key is committed.</summary>
internal static class FixtureKeys
{
    /// <summary>The name of the second key of witness 1.</summary>
    public const string Rotated = "witness-1-next";

    public static IReadOnlyList<string> Clients { get; } = ["client", "faulty"];

    public static byte[] Seed(string name) => SHA256.HashData(Encoding.UTF8.GetBytes($"bft fixture: {name}"));

    public static Ed25519Signer Signer(string name) => new(Seed(name));

    public static PublicKey KeyOf(string name)
    {
        using Ed25519Signer signer = Signer(name);
        return signer.PublicKey;
    }

    public static ECDsa TlsKey(int witness) =>
        ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = Seed($"tls-{witness}") });

    /// <summary>Writes the key files and TLS certificates where <c>bft init</c> puts them.</summary>
    public static void WriteTo(ClusterFolder folder)
    {
        foreach (string client in Clients)
        {
            WriteClient(folder, client);
        }

        foreach (int index in ClusterFolder.Witnesses)
        {
            WriteWitness(folder, index);
        }
    }

    public static void WriteClient(ClusterFolder folder, string name) =>
        WritePrivate(folder.PathOf($"clients/{name}/identity.key"), SeedFile(name));

    public static void WriteWitness(ClusterFolder folder, int index)
    {
        using ECDsa key = TlsKey(index);
        using X509Certificate2 certificate = new CertificateRequest($"CN=witness {index}", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, new DateTimeOffset(9999, 12, 31, 0, 0, 0, TimeSpan.Zero));
        WritePrivate(folder.PathOf($"witness-{index}/witness.key"), SeedFile($"witness-{index}"));
        WritePrivate(folder.PathOf($"witness-{index}/tls.key"), key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText(folder.PathOf($"witness-{index}/tls.pem"), certificate.ExportCertificatePem());
    }

    /// <summary>Writes the key to which witness 1 rotates into that witness's folder.</summary>
    public static void WriteRotated(ClusterFolder folder, string file) =>
        WritePrivate(folder.PathOf($"witness-1/{file}"), SeedFile(Rotated));

    /// <summary>Writes one of the encryption keys of "client". The one with the highest number is the newest.</summary>
    public static void WriteEncryptionKey(ClusterFolder folder, int number) => WritePrivate(
        folder.PathOf($"clients/client/encryption-keys/{KeyOf("client").ToString()[..16]}/{number:D6}.key"),
        $"bft-x25519-key-v1 {Convert.ToHexStringLower(Seed($"x25519-{number}"))}\n");

    /// <summary>Spells out the released format, because today's writer would hide a change of that format.</summary>
    private static string SeedFile(string name) => $"bft-ed25519-seed-v1 {Convert.ToHexStringLower(Seed(name))}\n";

    private static void WritePrivate(string path, string text)
    {
        const UnixFileMode ReadWrite = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        Directory.CreateDirectory(Path.GetDirectoryName(path)!).UnixFileMode = ReadWrite | UnixFileMode.UserExecute;
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, ReadWrite);
    }
}
