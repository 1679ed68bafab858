using Bft.Configuration;
using Bft.Node.Tests.Store;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Subscribing;

/// <summary>A topic has two streams, and the certificate at the tip of the first one is damaged.</summary>
public sealed class DamagedTipTests : IDisposable
{
    private static readonly Topic Topic = new("orders");
    private readonly TestCluster _cluster = new();
    private readonly StoringWitness _witness;
    private readonly TestStream[] _streams;

    public DamagedTipTests()
    {
        SimulatedDisk disk = new();
        _witness = new StoringWitness(_cluster, disk, segmentBytes: 1 << 24);
        _streams = [_cluster.Stream(publisher: 0), _cluster.Stream(publisher: 1)];
        foreach (TestStream stream in _streams)
        {
            VerifiedBatch batch = stream.Append();
            _witness.OnBatch(batch);
            _witness.Certify(_cluster, batch, from: 0);
        }

        StreamLog log = _witness.Log(_streams[0]);
        JournalPosition tip = log.RangeFrom(Sequence.Zero)!.Value.Certificate;
        using IDiskFile file = disk.Open(SegmentName.Of(tip.Segment));
        file.Write(tip.Offset, [new byte[tip.Length]]);
        log.TipInMemory!.Forget();
    }

    public void Dispose()
    {
        _witness.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    public void W9_a_list_of_tips_fails_after_the_readable_ones_and_the_damage_is_noted_for_repair()
    {
        ClusterFile file = PolicyFile.Of(
            _cluster, "  orders:\n    publish: [\"*\"]\n    read: [\"*\"]\n", new ClientEntry("reader", TestCluster.SignerOf('p', 0).PublicKey));
        SubscriptionFeed feed = new(_witness.Store, () => file, new StartFrame(Topic, StartPosition.Earliest, [], WithBodies: false));
        List<ISubscribeReply> sent = [];

        Assert.Throws<StoreDamageException>(() =>
        {
            foreach (Served<ISubscribeReply> next in feed.NextRound())
            {
                sent.Add(next.Frame);
            }
        });

        Assert.True(QuorumCertificate.TryParse(Assert.Single(sent.OfType<TipFrame>()).Certificate.Span, out QuorumCertificate? told));
        Assert.Equal(_streams[1].Id, told.Batch.Stream);
        Assert.True(_witness.Store.Damages.Contains(new DamagedPart(_streams[0].Id, Sequence.Zero, IsCertificate: true)));
    }
}
