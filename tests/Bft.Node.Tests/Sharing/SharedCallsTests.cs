using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Tests.Support;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node.Tests.Sharing;

public sealed class SharedCallsTests
{
    [Fact]
    public async Task D8_idle_calls_of_one_party_keep_out_no_other_and_no_peer()
    {
        await using LocalCluster cluster = new();
        using Ed25519Signer first = TestCluster.SignerOf('a', 0), second = TestCluster.SignerOf('a', 1);
        await File.AppendAllTextAsync(cluster.ClusterPath, $$"""
            organisations:
              - {name: greedy, topics: ["greedy/*"], admins: ["{{first.PublicKey}}", "{{second.PublicKey}}"]}
              - {name: acme, topics: ["acme/*"], admins: ["{{cluster.Stranger.PublicKey}}"]}
            """);
        await cluster.StartAsync(0, options => options with { Edge = options.Edge with { CallsMax = 16 } });
        using TestConnection connection = new(cluster, 0);
        TestCall<IFetchRequest, IFetchReply>[] idle = await Task.WhenAll(Enumerable.Range(0, 16).Select(_ => connection.FetchAsync(first)));

        RpcException refused = await Assert.ThrowsAsync<RpcException>(() => connection.FetchAsync(second));
        Assert.StartsWith("The share of the admins of greedy in this witness's 16 open calls", refused.Status.Detail, StringComparison.Ordinal);
        await Task.WhenAll(new[] { cluster.Stranger, cluster.Reader, cluster.WitnessSigner(1) }.Select(connection.StatusAsync));

        idle[0].Dispose();
        await Eventually.TrueAsync(async () => await Record.ExceptionAsync(() => connection.StatusAsync(second)) is null);
    }
}
