using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Storage;
using Bft.Wire.Dialing;
using Grpc.Health.V1;

namespace Bft.Node.Tests.Hosting;

public sealed class TlsCertificateTests
{
    private static readonly DateTimeOffset Yesterday = DateTimeOffset.UtcNow.AddDays(-1);

    [Fact]
    public async Task The_urls_in_the_witness_s_own_certificate_are_never_fetched()
    {
        await using LocalCluster cluster = new();
        using TcpListener web = new(IPAddress.Loopback, 0);
        web.Start();
        string folder = Path.GetDirectoryName(cluster.OptionsOf(1).KeyFile)!;
        using ECDsa key = ECDsa.Create(), issuer = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        key.ImportFromPem(await File.ReadAllTextAsync(Path.Combine(folder, "tls.key")));
        CertificateRequest request = new("CN=bft", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(
            new X509AuthorityInformationAccessExtension([$"http://{web.LocalEndpoint}/ocsp"], [$"http://{web.LocalEndpoint}/issuer"]));
        using X509Certificate2 issued = request.Create(
            new X500DistinguishedName("CN=issuer"), X509SignatureGenerator.CreateForECDsa(issuer), Yesterday, Yesterday.AddYears(1), [1]);
        await File.WriteAllTextAsync(Path.Combine(folder, "tls.crt"), issued.ExportCertificatePem());

        await cluster.StartAsync(1);
        using NodeIdentity peer = NodeIdentity.Load(cluster.OptionsOf(0));
        using PeerChannel channel = new PeerDialer(peer, EdgeLimits.Default, new NodeLog(TextWriter.Null, peer.Index), TimeProvider.System).ChannelTo(new WitnessIndex(1));
        await new Health.HealthClient(channel.Calls).CheckAsync(new HealthCheckRequest());

        Assert.False(web.Pending());
    }

    /// <summary>TLS 1.3 has no signature scheme for a key of 512 bits, although the certificate loads.</summary>
    [Fact]
    public async Task A_certificate_with_which_no_handshake_works_refuses_the_start()
    {
        await using LocalCluster cluster = new();
#pragma warning disable CA5385 // The key is meant to be unusable.
        using RSA key = RSA.Create(512);
#pragma warning restore CA5385
        using X509Certificate2 certificate = new CertificateRequest("CN=bft", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            .CreateSelfSigned(Yesterday, Yesterday.AddYears(1));
        NodeOptions options = cluster.OptionsOf(0);
        options = options with { TlsKeyFile = $"{options.KeyFile}.tls", TlsCertificateFile = $"{options.KeyFile}.crt" };
        KeyFile.WriteProtected(options.TlsKeyFile, Encoding.ASCII.GetBytes(key.ExportPkcs8PrivateKeyPem()));
        await File.WriteAllTextAsync(options.TlsCertificateFile, certificate.ExportCertificatePem());

        NodeFailure failure = Assert.Throws<NodeFailure>(
            () => TlsCertificate.Load(options, cluster.File.Witnesses[0] with { Pin = PinnedChannel.PinOf(certificate) }));

        Assert.Equal(NodeExitCode.Key, failure.ExitCode);
        Assert.Contains("nobody could connect", failure.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("missing", "does not exist")]
    [InlineData("witness.key", "PEM format")]
    [InlineData("../w1/tls.crt", "belong to the certificate")]
    [InlineData(".", "must be a file")]
    public async Task A_certificate_that_cannot_be_loaded_is_explained(string file, string words)
    {
        await using LocalCluster cluster = new();
        NodeOptions options = cluster.OptionsOf(0);
        options = options with { TlsCertificateFile = Path.Combine(Path.GetDirectoryName(options.KeyFile)!, file) };

        Assert.Contains(words, Assert.Throws<NodeFailure>(() => NodeIdentity.Load(options)).Message, StringComparison.Ordinal);
    }
}
