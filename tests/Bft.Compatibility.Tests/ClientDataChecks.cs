using System.Collections.Concurrent;
using Bft.Client;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Today's client opens the publisher journal and the cursor of a released client.</summary>
internal static class ClientDataChecks
{
    /// <summary>A publisher sends the uncertified batches of its journal and continues the stream.</summary>
    public static async Task AssertPublisherResumesAsync(Fixture fixture, ProcessCluster cluster)
    {
        StoredStream stream = fixture.Manifest.StreamOf(Orders.Name);
        int journaled = fixture.Manifest.JournaledOrders;
        int uncertified = journaled - fixture.Manifest.CertifiedOrders;
        Assert.True(uncertified > 1);
        ConcurrentQueue<ClientNotice> notices = new();
        await using BftClient client = cluster.Folder.Connect(onNotice: notices.Enqueue);

        await using Publisher publisher = await client.OpenPublisherAsync(Orders, cancellationToken: cluster.Timeout);
        PublishedMessage next = await publisher.PublishAsync(Create(Orders, journaled), cluster.Timeout);

        // Each uncertified order is a batch of its own.
        Assert.Equal(stream.Tip + (ulong)uncertified + 1, next.Sequence.Value);
        Assert.Empty(notices.OfType<JournalTrouble>());
        Assert.Equal(
            Describe(Orders, 0, journaled + 1).Select(order => new Received(order, stream.Id, false, false)),
            await Received.ReadAsync(client, Orders, journaled + 1, null, cluster.Timeout));
    }

    /// <summary>A cursor resumes after its last commit and marks what was delivered before.</summary>
    public static async Task AssertCursorResumesAsync(Fixture fixture, ProcessCluster cluster)
    {
        (StoredCursor cursor, int end) = (fixture.Manifest.Cursor, fixture.Manifest.CertifiedOrders);
        await using BftClient client = cluster.Folder.Connect();

        SubscriptionOptions options = new() { CursorName = cursor.Name };
        List<Received> received = await Received.ReadAsync(client, Orders, end - cursor.Next, options, cluster.Timeout);

        Assert.Equal(Describe(Orders, cursor.Next, end), received.Select(order => order.Message));
        Assert.Equal(
            Describe(Orders, cursor.Next, cursor.DeliveredEnd),
            received.Where(order => order.IsRedelivery).Select(order => order.Message));
    }
}
