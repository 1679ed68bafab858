using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node.Tests.Diagnostics;

public sealed class TopicVisibilityTests
{
    [Fact]
    public async Task Status_and_evidence_name_only_topics_that_the_key_may_read_or_has_published_to()
    {
        await using LocalCluster cluster = new();
        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        await File.WriteAllTextAsync(cluster.ClusterPath, yaml + "  secret:\n    publish: [publisher, reader]\n    read: []\n");
        await Task.WhenAll(Enumerable.Range(0, 4).Select(index => cluster.StartAsync(index)));
        using TestPublisher orders = await new TestPublisher(cluster).ConnectAsync(0, 1, 2, 3);
        using TestPublisher secret = await new TestPublisher(cluster, "secret").ConnectAsync(0, 1, 2, 3);
        await orders.PublishAsync();
        await secret.PublishAsync();
        await secret.SendAsync(secret.Sign(0, Ancestor.None, "another"));
        await cluster[0].WhenLogged("evidence");
        using TestConnection connection = new(cluster, 0);

        await Eventually.TrueAsync(async () => await SeenAsync(cluster.WitnessSigner(1)) == ("orders secret", 1));

        Assert.Equal(("orders secret", 1), await SeenAsync(cluster.Publisher));
        Assert.Equal(("orders", 0), await SeenAsync(cluster.Reader));

        async Task<(string Topics, int Evidence)> SeenAsync(Ed25519Signer key)
        {
            StatusFrame status = await connection.StatusAsync(key);
            Assert.False(status.IsStreamsTruncated);
            using TestCall<IEvidenceRequest, IEvidenceReply> call = await connection.OpenAsync(connection.Witness.Evidence(new CallOptions()), key);
            int evidence = 0;
            while (await call.NextAsync() is EvidenceFrame)
            {
                evidence++;
            }

            return (string.Join(' ', status.Streams.Select(stream => stream.Topic.Name).Order(StringComparer.Ordinal)), evidence);
        }
    }
}
