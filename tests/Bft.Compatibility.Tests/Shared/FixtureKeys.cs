using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Bft.Crypto;

namespace Bft.Compatibility.Tests;

/// <summary>Derives every key of the fixtures from its owner's name, so that no private key is committed.</summary>
internal static class FixtureKeys
{
    public static IReadOnlyList<string> Clients { get; } = ["client", "faulty"];

    public static byte[] Seed(string name) => SHA256.HashData(Encoding.UTF8.GetBytes($"bft fixture: {name}"));

    public static Ed25519Signer Signer(string name) => new(Seed(name));

    public static ECDsa TlsKey(int witness) =>
        ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = Seed($"tls-{witness}") });

    /// <summary>Writes the key files and TLS certificates where <c>bft init</c> puts them.</summary>
    public static void WriteTo(ClusterFolder folder)
    {
        foreach (string client in Clients)
        {
            WritePrivate(folder.PathOf($"clients/{client}/identity.key"), SeedFile(client));
        }

        foreach (int index in ClusterFolder.Witnesses)
        {
            using ECDsa key = TlsKey(index);
            using X509Certificate2 certificate = new CertificateRequest($"CN=witness {index}", key, HashAlgorithmName.SHA256)
                .CreateSelfSigned(DateTimeOffset.UnixEpoch, new DateTimeOffset(9999, 12, 31, 0, 0, 0, TimeSpan.Zero));
            WritePrivate(folder.PathOf($"witness-{index}/witness.key"), SeedFile($"witness-{index}"));
            WritePrivate(folder.PathOf($"witness-{index}/tls.key"), key.ExportPkcs8PrivateKeyPem());
            File.WriteAllText(folder.PathOf($"witness-{index}/tls.pem"), certificate.ExportCertificatePem());
        }
    }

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
