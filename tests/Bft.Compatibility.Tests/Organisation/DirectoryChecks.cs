using System.Collections.Concurrent;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>The entries, removals, rotations and purges of a released directory still hold.</summary>
internal static class DirectoryChecks
{
    public static void AssertSameEntries(ProcessCluster cluster, ClusterFile today) =>
        Assert.Equal(File.ReadAllLines(cluster.Folder.PathOf("directory.txt")), Acme.Describe(today));

    public static async Task AssertKeptAsync(ProcessCluster cluster)
    {
        // This client has no saved copy, so it reads all records from the witnesses.
        await using BftClient reader = cluster.Folder.Connect(data: cluster.Folder.PathOf("reader"));
        AssertSameEntries(cluster, await reader.Directory.RefreshAsync(cluster.Timeout));
        Assert.All(await reader.Directory.ReadLogAsync(cluster.Timeout), record => Assert.Null(record.Problem));
        Assert.Equal(Describe(Acme.News, 0, 3), (await ReadAllAsync(cluster, reader, Acme.News)).Order(StringComparer.Ordinal));

        await Task.WhenAll(AssertRefusedAsync(cluster, "alice-old"), AssertRefusedAsync(cluster, "bob"));
        await AssertPurgesHoldAsync(cluster);

        // A new record must win over the released removal of the same entry.
        await using BftClient admin = cluster.Folder.Connect("admin");
        await admin.Directory.ChangeAsync(edit => edit.SetGroup(new DirectoryGroup("former", ["alice"])), cluster.Timeout);
        ClusterFile changed = await reader.Directory.RefreshAsync(cluster.Timeout);
        Assert.Contains("former@acme", changed.Directory.Groups.Select(group => group.Name));
    }

    /// <summary>The key's own copy of the directory still admits it, so the refusal must come from the witnesses.</summary>
    private static async Task AssertRefusedAsync(ProcessCluster cluster, string key)
    {
        await using BftClient client = cluster.Folder.Connect(key);
        await Assert.ThrowsAsync<PublishRefusedException>(async () =>
        {
            await using Publisher publisher = await client.OpenPublisherAsync(Acme.News, cancellationToken: cluster.Timeout);
            await publisher.PublishAsync(Create(Acme.News, 3), cluster.Timeout);
        });
    }

    private static async Task AssertPurgesHoldAsync(ProcessCluster cluster)
    {
        ConcurrentQueue<ClientNotice> notices = new();
        await using BftClient alice = cluster.Folder.Connect("alice", notices.Enqueue);

        // The cursor has seen the purge, so it is not told again.
        SubscriptionOptions options = new() { CursorName = "ledger" };
        List<Received> rest = await Received.ReadAsync(alice, Acme.Purged, 1, options, cluster.Timeout);
        Assert.Equal(Describe(Acme.Purged, 3, 4), rest.Select(one => one.Message));
        Assert.DoesNotContain(notices.OfType<TopicPurged>(), purge => purge.Topic == Acme.Purged);
        Assert.Equal(Describe(Acme.Purged, 2, 4), await ReadAllAsync(cluster, alice, Acme.Purged));

        await using Publisher publisher = await alice.OpenPublisherAsync(Acme.Removed, cancellationToken: cluster.Timeout);
        await publisher.PublishAsync(Create(Acme.Removed, 1), cluster.Timeout);
        Assert.Equal(Describe(Acme.Removed, 1, 2), await ReadAllAsync(cluster, alice, Acme.Removed));
    }

    private static async Task<IEnumerable<string>> ReadAllAsync(ProcessCluster cluster, BftClient client, Topic topic)
    {
        List<Received> all = await Received.ReadAsync(client, topic, int.MaxValue, new() { UntilEnd = true }, cluster.Timeout);
        return all.Select(one => one.Message);
    }
}
