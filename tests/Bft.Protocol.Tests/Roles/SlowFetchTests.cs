using Bft.Protocol.Tests.Support;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Roles;

/// <summary>W8 on a slow line: one missing batch of the largest size, whose bytes are reported five times a second.</summary>
public sealed class SlowFetchTests : IDisposable
{
    private const int BatchBytes = 4 << 20;

    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(1_000_000, 1)]
    [InlineData(125_000, 2)]
    [InlineData(16_000, 3)]
    public void W8_a_fetch_is_given_the_time_that_its_line_needs(int bytesPerSecond, int fetchesMax) =>
        Assert.InRange(Fetch(_ => bytesPerSecond).Fetches, 1, fetchesMax);

    [Theory]
    [InlineData(100, 2)]
    [InlineData(20_000, 2)]
    [InlineData(100_000, 22)]
    public void W8_a_peer_that_trickles_is_replaced(int bytesPerSecond, int secondsMax) =>
        Assert.InRange(Fetch(order => order.Peer.Value == 1 ? bytesPerSecond : 100_000_000).Seconds, 0, secondsMax);

    [Theory]
    [InlineData(350_000, 16)]
    [InlineData(100_000, 70)]
    public void W8_a_peer_with_a_slow_object_store_is_waited_for_if_no_other_is_faster(int bytesPerSecond, int secondsMax) =>
        Assert.InRange(Fetch(_ => bytesPerSecond, isFromStore: true).Seconds, 0, secondsMax);

    [Fact]
    public void W8_a_peer_with_a_slow_object_store_is_replaced_by_a_faster_one() =>
        Assert.InRange(Fetch(order => order.Peer.Value == 1 ? 350_000 : 100_000_000, isFromStore: true).Seconds, 0, 2);

    [Fact]
    public void W8_a_peer_that_only_claims_to_wait_for_its_store_is_replaced() =>
        Assert.InRange(Fetch(order => order.Peer.Value == 3 ? 0 : 350_000, isFromStore: true).Seconds, 0, 40);

    private (int Fetches, double Seconds) Fetch(Func<FetchOrder, int> speedOf, bool isFromStore = false)
    {
        TestWitness witness = new(_cluster);
        TestStream stream = _cluster.Stream();
        witness.OnCertificate(_cluster.Certify(stream.Append().Reference), stream[0]);
        Dictionary<FetchOrder, long> received = [];
        Action<FetchOrder, long> report = isFromStore ? witness.Role.OnStoreWait : witness.Role.OnFetchBytes;
        int steps = 0;
        for (; !received.Values.Any(bytes => bytes >= BatchBytes); steps++)
        {
            Assert.InRange(steps, 0, 5 * 600);
            witness.OnTicks(10);
            foreach (FetchOrder running in witness.Out.Fetches.Except(witness.Out.Abandoned))
            {
                received[running] = received.GetValueOrDefault(running) + (speedOf(running) / 5);
                report(running, speedOf(running) / 5);
            }
        }

        return (witness.Out.Fetches.Count, steps / 5.0);
    }
}
