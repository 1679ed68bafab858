using System.Collections.Concurrent;
using Bft.Client;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Today's witness opens the data folder of a released witness.</summary>
public sealed class WitnessDataTests
{
    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public void The_journals_have_a_checkpoint_later_batches_and_deleted_segments(string release)
    {
        Assert.All(ClusterFolder.Witnesses, index =>
        {
            JournalSummary journal = JournalSummary.Of(new Fixture(release).PathOf($"cluster/witness-{index}/data"));

            Assert.True(journal.StartsAtCheckpoint);
            Assert.True(journal.HasIndexPages);
            Assert.True(journal.HasBatchesAfterCheckpoint);
            Assert.True(journal.HasDeletedSegments);
        });
    }

    /// <summary>The parts share one cluster, because starting it takes longer than all of them.</summary>
    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public async Task The_witnesses_and_their_client_keep_their_data_and_go_on(string release)
    {
        Fixture fixture = new(release);
        await using ProcessCluster cluster = fixture.Restore();

        StatusFrame[] statuses = await cluster.StartWitnessesAsync();

        Assert.All(statuses, status => Assert.Equal(fixture.Manifest.Streams, StoredStream.ListedIn(status)));
        await AssertEvidenceIsKeptAsync(fixture, cluster);
        await AssertMessagesAreServedAsync(fixture, cluster);
        await ClientDataChecks.AssertCursorResumesAsync(fixture, cluster);

        // These publish, so they come after the parts that expect the data as it was released.
        await AssertExpiredStreamContinuesAsync(fixture, cluster);
        await ClientDataChecks.AssertPublisherResumesAsync(fixture, cluster);
    }

    private static async Task AssertEvidenceIsKeptAsync(Fixture fixture, ProcessCluster cluster)
    {
        await using BftClient client = cluster.Folder.Connect();
        string offender = fixture.Manifest.StreamOf("payments").Publisher;
        Assert.All(
            await client.GetEvidenceAsync(cluster.Timeout),
            held => Assert.Equal(offender, Assert.Single(held.Evidence).Offender.ToString()));
    }

    /// <summary>Each witness serves all retained messages and reports the deleted ones.</summary>
    private static async Task AssertMessagesAreServedAsync(Fixture fixture, ProcessCluster cluster)
    {
        (int orders, int trimmed) = (fixture.Manifest.CertifiedOrders, fixture.Manifest.Trimmed);
        int floor = (int)fixture.Manifest.StreamOf(Trimmed.Name).Floor;
        Assert.InRange(floor, 1, trimmed - 1);

        foreach (int index in ClusterFolder.Witnesses)
        {
            ConcurrentQueue<ClientNotice> notices = new();
            await using BftClient client = cluster.Folder.Connect(onNotice: notices.Enqueue);

            Assert.Equal(Describe(Orders, 0, orders), await ReadAsync(Orders, orders));
            Assert.Equal(Describe(Trimmed, floor, trimmed), await ReadAsync(Trimmed, trimmed - floor));
            SlotsSkipped skipped = Assert.Single(notices.OfType<SlotsSkipped>());
            Assert.Equal((0UL, (ulong)floor), (skipped.First.Value, skipped.Floor.Value));
            Assert.Empty(notices.OfType<WitnessMisbehaved>());

            async Task<IEnumerable<string>> ReadAsync(Topic topic, int count) =>
                (await Received.ReadAsync(client, topic, count, ServedBy(index), cluster.Timeout)).Select(one => one.Message);
        }

        // A witness fetches an unreadable record from its peers, which could hide the failure from the subscriber.
        StatusFrame[] statuses = await cluster.Folder.WhenServingAsync(cluster.Timeout);
        Assert.All(statuses, status => Assert.Equal((0, 0), (status.DamagedCount, status.RepairedCount)));
    }

    private static async Task AssertExpiredStreamContinuesAsync(Fixture fixture, ProcessCluster cluster)
    {
        StoredStream stream = fixture.Manifest.StreamOf(Expired.Name);
        Assert.Equal(stream.Tip + 1, stream.Floor);
        await using BftClient client = cluster.Folder.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(Expired, cancellationToken: cluster.Timeout);

        PublishedMessage published = await publisher.PublishAsync(Create(Expired, 99), cluster.Timeout);

        Assert.Equal((stream.Id, stream.Floor), (published.Batch.Header.Id.ToString(), published.Sequence.Value));
        List<Received> received = await Received.ReadAsync(client, Expired, 1, null, cluster.Timeout);
        Assert.Equal(Describe(Expired, 99, 100), received.Select(one => one.Message));
    }

    private static SubscriptionOptions ServedBy(int witness) => new() { FirstServing = new WitnessIndex(witness) };
}
