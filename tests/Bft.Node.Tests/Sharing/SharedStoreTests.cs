using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Store;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Wire.Frames;
using static Bft.Node.Tests.Sharing.TwoOrganisations;

namespace Bft.Node.Tests.Sharing;

public sealed class SharedStoreTests : IDisposable
{
    private static readonly StartFrame Start = new(new Topic("orders"), StartPosition.Earliest, [], WithBodies: true);

    private readonly TestCluster _cluster = new();
    private readonly StoringWitness _witness;

    public SharedStoreTests() => _witness = new StoringWitness(_cluster, new SimulatedDisk(), segmentBytes: 1 << 24);

    public void Dispose()
    {
        _witness.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    public void D8_the_keys_of_one_organisation_take_their_turns_in_a_subscription_as_one()
    {
        TestStream[] streams = Store(AcmeNumber + 1);
        SubscriptionFeed feed = new(_witness.Store, () => Cluster, Start, Shared);

        List<StreamId> order = [.. feed.NextRound().Select(served => served.Frame).OfType<BodyFrame>().Select(body => body.Slot.Stream)];
        Assert.Equal(streams.Length, order.Count);
        Assert.InRange(order.IndexOf(streams[AcmeNumber].Id), 0, 1);
    }

    [Fact]
    public void D8_subscriptions_whose_topic_grows_use_up_only_their_organisations_memory()
    {
        SharedLimit limit = new(Shared, 12 * SubscriptionMemory.BytesPerStream, "memory for subscriptions");
        SubscriptionMemory[] memories = [.. Greedy.Append(Acme).Select(key => new SubscriptionMemory(limit.ShareOf(key)!))];
        SubscriptionFeed[] feeds = [.. memories.Select(memory => new SubscriptionFeed(_witness.Store, () => Cluster, Start, Shared, memory))];
        Store(SubscriptionMemory.FreeStreams + 1);

        EndFrame?[] ends = [.. feeds.Select(feed => feed.NextRound().First().Frame as EndFrame)];
        Assert.Equal(7, ends[..^1].Count(end => end is null));
        Assert.Contains("greedy in this witness's memory for subscriptions", ends[^2]!.Text, StringComparison.Ordinal);
        Assert.Null(ends[^1]);
        memories[0].Dispose();
        Assert.True(memories[^2].TryGrowTo(SubscriptionMemory.FreeStreams + 1));
    }

    [Theory]
    [InlineData(22, true)]
    [InlineData(25, false)]
    public void D8_a_nearly_full_index_refuses_only_new_batches_of_the_organisation_above_its_part(int room, bool isFull)
    {
        TestStream[] streams = Store(AcmeNumber + 1);
        IndexShares index = new(_witness.Store, () => Cluster, room * 52);
        index.OnSecond(0);

        Assert.Equal(isFull, IsRefused(streams[0], 1));
        Assert.False(IsRefused(streams[0], 0));
        Assert.False(IsRefused(streams[AcmeNumber], 1));
        Assert.False(IsRefused(new TestStream(_cluster, TestCluster.SignerOf('a', 0), ClusterDirectory.Topic.Name, 1), 0));

        bool IsRefused(TestStream stream, ulong slot)
        {
            PublishValidator validator =
                new(Cluster, _witness.Store, _cluster.Batches, Ed25519.Instance, stream.Header.Publisher, null!, (_, _) => { })
                {
                    Index = index,
                };
            SignedBatch batch = stream.Sign(slot, slot == 0 ? Ancestor.None : Ancestor.Previous(stream[0].Digest), "more");
            return validator.Take(new BatchFrame(batch)).Reply is RefusalFrame;
        }
    }

    [Fact]
    public void D8_an_index_that_a_guest_has_filled_stops_it_only_in_the_topics_of_that_owner()
    {
        TestStream[] streams = Store(AcmeNumber + 1);
        ClusterFile cluster = Make("orders");
        IndexShares index = new(_witness.Store, () => cluster, 22 * 52);
        index.OnSecond(0);

        Assert.Equal(ExceededLimit.GuestIndex, index.WhyRefused(streams[0].Header, default));
        Assert.Null(index.WhyRefused(new TestStream(_cluster, TestCluster.SignerOf('p', 0), "other", 1).Header, default));
        Assert.True(Assert.Single(index.Use).IsHalfUsed);
    }

    private TestStream[] Store(int publishers)
    {
        TestStream[] streams = [.. Enumerable.Range(0, publishers).Select(number => _cluster.Stream(number))];
        foreach (VerifiedBatch batch in streams.Select(stream => stream.Append()))
        {
            _witness.OnBatch(batch);
            _witness.Certify(_cluster, batch, 0);
        }

        return streams;
    }
}
