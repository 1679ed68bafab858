using Bft.Node.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node.Tests.Publishing;

/// <summary>Witness 3 runs alone at the end, so only the publisher can give it the first batch's certificate.</summary>
[Trait("Category", "CI")]
public sealed class CarriedCertificateTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task P5_a_carried_certificate_is_stored_even_if_its_carrier_is_refused(bool isRefused)
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        using TestPublisher publisher = new(cluster);
        byte[] certificate = await CertifyWithoutWitness3Async(cluster, publisher);
        SignedBatch carrier = isRefused ? publisher.Append() with { Body = new byte[5] } : publisher.Append();

        await publisher.Calls[3].WriteAsync(new BatchFrame(carrier) { HandOver = new CertifiedFrame(certificate, []) });

        TipFrame tip = Assert.IsType<TipFrame>(await publisher.Calls[3].NextRawAsync(frame => frame is TipFrame));
        Assert.Equal(certificate, tip.Certificate.ToArray());
    }

    [Fact]
    public async Task P5_a_forged_certificate_in_a_good_batch_ends_the_call()
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        using TestPublisher publisher = new(cluster);
        byte[] forged = await CertifyWithoutWitness3Async(cluster, publisher);
        forged[^10] ^= 1;

        await publisher.Calls[3].WriteAsync(new BatchFrame(publisher.Append()) { HandOver = new CertifiedFrame(forged, []) });

        RpcException end = await Assert.ThrowsAsync<RpcException>(() => publisher.Calls[3].NextRawAsync(frame => frame is TipFrame));
        Assert.Equal(StatusCode.InvalidArgument, end.StatusCode);
    }

    [Fact]
    public async Task P5_a_carried_certificate_does_not_wait_for_the_rate_limit_of_its_carrier()
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        using TestPublisher publisher = new(cluster);
        byte[] certificate = await CertifyWithoutWitness3Async(cluster, publisher, limit: "    bytesPerSecond: 1\n");

        await publisher.Calls[3].WriteAsync(new BatchFrame(publisher.Append()) { HandOver = new CertifiedFrame(certificate, []) });

        TipFrame tip = Assert.IsType<TipFrame>(await publisher.Calls[3].NextRawAsync(frame => frame is TipFrame));
        Assert.Equal(certificate, tip.Certificate.ToArray());
    }

    private static async Task<byte[]> CertifyWithoutWitness3Async(LocalCluster cluster, TestPublisher publisher, string limit = "")
    {
        await cluster.AllAckAsync();
        await cluster.StopAsync(3);
        await publisher.ConnectAsync(0, 1, 2);
        VerifiedCertificate certificate = await publisher.PublishAsync();
        await Task.WhenAll(Enumerable.Range(0, 3).Select(cluster.StopAsync));
        string key = $"{cluster.Publisher.PublicKey}\"\n";
        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        Assert.Contains(key, yaml, StringComparison.Ordinal);
        await File.WriteAllTextAsync(cluster.ClusterPath, yaml.Replace(key, key + limit, StringComparison.Ordinal));
        await cluster.StartAsync(3);
        await publisher.ConnectAsync(3);
        await publisher.Calls[3].WriteAsync(new BatchFrame(publisher.Batches[0]));
        return certificate.Certificate.Bytes.ToArray();
    }
}
