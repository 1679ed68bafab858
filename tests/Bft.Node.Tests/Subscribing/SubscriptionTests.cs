using Bft.Node.Tests.Store;
using Bft.Node.Tests.Support;
using Bft.Protocol.Certifying;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Subscribing;

public sealed class SubscriptionTests
{
    [Fact]
    public async Task R7_history_and_live_are_one_path_without_gap_or_repeat()
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        using TestPublisher publisher = await new TestPublisher(cluster).ConnectAsync(0, 1, 2, 3);
        await publisher.PublishManyAsync(10);

        using TestConnection connection = new(cluster, 3);
        using TestCall<ISubscribeRequest, ISubscribeReply> call = await connection.SubscribeAsync(
            cluster.Reader, new StartFrame(new Topic("orders"), StartPosition.Earliest, [], WithBodies: true));
        Task publishing = publisher.PublishManyAsync(20);
        TestReader reader = new(cluster, call);
        for (ulong sequence = 0; sequence < 30; sequence++)
        {
            (Slot slot, byte[] body) = await reader.NextAsync();
            Assert.Equal(new Slot(publisher.Header.Id, new Sequence(sequence)), slot);
            Assert.Equal(publisher.Batches[(int)sequence].Body.ToArray(), body);
        }

        await publishing;
    }

    /// <summary>Else it would be served with the next heartbeat, or the next batch.</summary>
    [Fact]
    public async Task R7_what_rises_while_a_round_finds_nothing_is_served_at_once()
    {
        using TestCluster committee = new();
        VerifiedBatch batch = committee.Stream().Append();
        using StoringWitness witness = new(committee, new SimulatedDisk());
        witness.OnBatch(batch);
        witness.Certify(committee, batch);
        Signal signal = new();
        int rounds = 0;
        Configuration.ClientEntry client = new("reader", batch.Statement.Statement.Header.Publisher);
        Configuration.ClusterFile file = PolicyFile.Of(committee, "  news: {publish: [reader], read: [reader]}\n", client);
        StartFrame start = new(batch.Statement.Statement.Header.Topic, StartPosition.Earliest, [], WithBodies: true);
        SubscriptionFeed feed = new(witness.Store, () => file, start)
        {
            MayServe = () =>
            {
                if (++rounds == 1)
                {
                    signal.Set();
                }

                return rounds > 1;
            },
        };
        ScriptedRequests<ISubscribeReply> reader = new(isReset: false);
        using CancellationTokenSource stop = new();

        Task serving = new SubscribeCall(feed, signal, heartbeat: TimeSpan.FromHours(1), new RangeWriter<ISubscribeReply>(reader, LocalCluster.Patience, TimeProvider.System), TimeProvider.System).RunAsync(stop.Token);

        Assert.True(await reader.Written.WaitAsync(LocalCluster.Patience) is CertifiedFrame or BodyFrame);
        Assert.True(rounds > 1);
        await stop.CancelAsync();
        await serving.WaitAsync(LocalCluster.Patience);
    }

    [Fact]
    public async Task R4_a_heartbeat_tells_the_digest_over_the_tips_that_were_told()
    {
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        using TestPublisher publisher = await new TestPublisher(cluster).ConnectAsync(0, 1, 2, 3);
        await publisher.PublishManyAsync(3);
        using TestConnection connection = new(cluster, 2);
        using TestCall<ISubscribeRequest, ISubscribeReply> call = await connection.SubscribeAsync(
            cluster.Reader, new StartFrame(new Topic("orders"), StartPosition.Earliest, [], WithBodies: false));

        TipList told = new();
        HeartbeatFrame? heartbeat = null;
        while (heartbeat is null || told.Count == 0)
        {
            ISubscribeReply? frame = await call.NextRawAsync(frame => frame is HeartbeatFrame or TipFrame);
            heartbeat = frame as HeartbeatFrame;
            if (frame is TipFrame tip && QuorumCertificate.TryParse(tip.Certificate.Span, out QuorumCertificate? certificate))
            {
                told.Set(certificate.Batch);
            }
        }

        Assert.Equal(publisher.Header.Id, told.TipOf(publisher.Header.Id)?.Stream);
        Assert.Equal(told.ToDigest(), heartbeat.TipsDigest);
    }
}
