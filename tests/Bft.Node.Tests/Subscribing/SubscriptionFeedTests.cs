using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Store;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node.Tests.Subscribing;

/// <summary>In a topic with many streams a feed looks at those alone that rose.</summary>
public sealed class SubscriptionFeedTests : IDisposable
{
    private static readonly Topic Topic = new("orders");
    private readonly TestCluster _cluster = new();
    private readonly StoringWitness _witness;
    private readonly List<TestStream> _streams = [];

    public SubscriptionFeedTests() => _witness = new StoringWitness(_cluster, new SimulatedDisk(), segmentBytes: 1 << 24);

    public void Dispose()
    {
        _witness.Dispose();
        _cluster.Dispose();
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(true, 1100)] // more than are remembered
    [InlineData(false, 0)]
    [InlineData(false, 1100)]
    public void R7_each_batch_comes_once_and_in_order_however_many_rose_since_the_last_round(bool withBodies, int burst)
    {
        SubscriptionFeed feed = Feed(withBodies);
        Random random = new(7);
        Dictionary<StreamId, Sequence> seen = [];
        for (int round = 0; round < 60; round++)
        {
            for (int rises = round == 30 ? burst : random.Next(4); rises >= 0; rises--)
            {
                if (_streams.Count < 30 && random.Next(3) == 0)
                {
                    _streams.Add(_cluster.Stream(publisher: _streams.Count));
                }

                if (_streams.Count > 0)
                {
                    VerifiedBatch batch = _streams[random.Next(_streams.Count)].Append();
                    _witness.OnBatch(batch);
                    _witness.Certify(_cluster, batch, batch.Sequence.Value);
                }
            }

            for (bool any = true; any;)
            {
                any = false;
                foreach (Served<ISubscribeReply> served in feed.NextRound())
                {
                    any = true;
                    See(served.Frame);
                }
            }

            Assert.Equal(_streams.Where(stream => stream.Batches.Count > 0).ToDictionary(stream => stream.Id, stream => stream.Batches[^1].Sequence), seen);
        }

        void See(ISubscribeReply frame)
        {
            if (frame is BodyFrame body)
            {
                Assert.Equal(seen.TryGetValue(body.Slot.Stream, out Sequence last) ? last.Following : Sequence.Zero, body.Slot.Sequence);
                seen[body.Slot.Stream] = body.Slot.Sequence;
                body.BodyOwner?.Dispose();
            }
            else if (frame is TipFrame tip && QuorumCertificate.TryParse(tip.Certificate.Span, out QuorumCertificate? certificate))
            {
                Assert.True(!seen.TryGetValue(certificate.Batch.Stream, out Sequence last) || last < certificate.Batch.Sequence);
                seen[certificate.Batch.Stream] = certificate.Batch.Sequence;
            }
        }
    }

    [Fact]
    public void A_cursor_of_a_stream_that_is_not_known_yet_counts_when_it_comes()
    {
        TestStream stream = _cluster.Stream();
        SubscriptionFeed feed = Feed(withBodies: true, new Slot(stream.Id, new Sequence(2)));
        VerifiedBatch[] batches = stream.AppendMany(3);
        _witness.OnBatch(batches);
        _witness.Certify(_cluster, batches[^1], from: 0);

        Assert.Equal([new Sequence(2)], feed.NextRound().Select(served => served.Frame).OfType<BodyFrame>().Select(body => body.Slot.Sequence));
    }

    [Fact]
    public async Task News_leaves_no_timer_behind()
    {
        Signal signal = new();
        using CancellationTokenSource over = new();
        List<ISubscribeReply> written = [];
        Task serving = new SubscribeCall(Feed(withBodies: true), signal, TimeSpan.FromHours(1), new RangeWriter<ISubscribeReply>(new Written(written), LocalCluster.Patience, TimeProvider.System), TimeProvider.System).RunAsync(over.Token);
        long before = Timer.ActiveCount;
        for (int i = 0; i < 3000; i++)
        {
            signal.Set();
            await Task.Yield();
        }

        Assert.InRange(Timer.ActiveCount, 0, before + 300); // other tests have some, too
        await over.CancelAsync();
        await serving.WaitAsync(LocalCluster.Patience);
        Assert.Equal(EndReason.ShuttingDown, Assert.IsType<EndFrame>(Assert.Single(written)).Reason);
    }

    private SubscriptionFeed Feed(bool withBodies, params Slot[] cursors)
    {
        ClusterFile file = PolicyFile.Of(_cluster, "  orders:\n    publish: [\"*\"]\n    read: [\"*\"]\n", new ClientEntry("reader", TestCluster.SignerOf('p', 0).PublicKey));
        return new SubscriptionFeed(_witness.Store, () => file, new StartFrame(Topic, cursors.Length > 0 ? StartPosition.Cursor : StartPosition.Earliest, cursors, withBodies));
    }

    [Fact]
    public void C3_so_many_cursors_of_streams_that_nobody_knows_are_kept_and_what_is_beyond_comes_from_its_beginning()
    {
        TestStream stream = _cluster.Stream();
        Slot[] unknown = [.. Enumerable.Range(0, 4096).Select(i => new Slot(new StreamId(Sha256.Hash(BitConverter.GetBytes(i))), Sequence.Zero))];
        SubscriptionFeed feed = Feed(withBodies: true, [.. unknown, new Slot(stream.Id, new Sequence(2))]);
        VerifiedBatch[] batches = stream.AppendMany(3);
        _witness.OnBatch(batches);
        _witness.Certify(_cluster, batches[^1], from: 0);

        Assert.Equal([Sequence.Zero, new Sequence(1), new Sequence(2)], feed.NextRound().Select(served => served.Frame).OfType<BodyFrame>().Select(body => body.Slot.Sequence));
    }

    private sealed class Written(List<ISubscribeReply> frames) : IServerStreamWriter<ISubscribeReply>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(ISubscribeReply message)
        {
            frames.Add(message);
            return Task.CompletedTask;
        }

        public Task WriteAsync(ISubscribeReply message, CancellationToken cancellationToken) => WriteAsync(message);
    }
}
