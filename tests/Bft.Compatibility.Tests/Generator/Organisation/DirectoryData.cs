using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Compatibility.Tests;

/// <summary>Writes every kind of the directory's records, and saves what the release reads from them.</summary>
internal static class DirectoryData
{
    public static async Task AddRotateAndPurgeAsync(ReleasedCluster cluster)
    {
        await ChangeAsync(cluster, edit =>
        {
            edit.AddClient(Entry(cluster, "alice", key: "alice-old"));
            edit.AddClient(Entry(cluster, "bob", key: "bob"));
            edit.AddClient(Entry(cluster, "broker", key: "broker") with
            {
                Weight = 3,
                MessagesPerSecond = 50_000,
                BytesPerSecond = 50_000_000,
            });
            edit.SetTopic(new DirectoryTopic("acme/*", ["*@acme"], ["*"]));
            edit.SetTopic(new DirectoryTopic(Acme.Removed.Name, ["alice"], ["*"]));
            edit.SetTopic(new DirectoryTopic(Acme.News.Name, ["alice", "bob"], ["*"])
            {
                RetainBytes = 5_000_000,
                RetainAge = TimeSpan.FromDays(30),
                RetainHistoryAge = TimeSpan.FromDays(60),
            });
            edit.SetGroup(new DirectoryGroup("crew", ["alice", "bob"]) { Readers = ["*"] });
            edit.SetGroup(new DirectoryGroup("former", ["alice"]));
        });
        await PublishAsync(cluster, "alice-old", Acme.News, 0);
        await PublishAsync(cluster, "bob", Acme.News, 1);
        await ChangeAsync(cluster, edit => edit.RotateClient(Entry(cluster, "alice", key: "alice")));
        await PublishAsync(cluster, "alice", Acme.News, 2);
        await PublishAsync(cluster, "alice", Acme.Removed, 0);

        await PublishAsync(cluster, "alice", Acme.Purged, 0, 1);
        await CommitAllAsync(cluster);
        await ChangeAsync(cluster, edit => edit.PurgeTopic(Acme.Purged.Name));
        await PublishAsync(cluster, "alice", Acme.Purged, 2);
        await CommitAllAsync(cluster);
        await PublishAsync(cluster, "alice", Acme.Purged, 3);
    }

    public static async Task RemoveAsync(ReleasedCluster cluster)
    {
        await ChangeAsync(cluster, edit =>
        {
            edit.RemoveClient("bob");
            edit.RemoveGroup("former");
            edit.RemoveTopic(Acme.Removed.Name);
        });
        await cluster.BftAsync("export", ClusterDirectory.Topic.Name, "--identity", "client", "--out", "directory.export");
        await using BftClient admin = cluster.Folder.Connect("admin");
        ClusterFile seen = await admin.Directory.RefreshAsync(cluster.Timeout);
        File.WriteAllLines(cluster.Folder.PathOf("directory.txt"), Acme.Describe(seen));
    }

    /// <summary>Writes the keys of these names, and adds each as a client of that name.</summary>
    public static Task AddClientsAsync(ReleasedCluster cluster, params string[] names) => ChangeAsync(cluster, edit =>
    {
        foreach (string name in names)
        {
            FixtureKeys.WriteClient(cluster.Folder, name);
            edit.AddClient(Entry(cluster, name, key: name));
        }
    });

    private static DirectoryClient Entry(ReleasedCluster cluster, string name, string key)
    {
        using Ed25519Signer signer = FixtureKeys.Signer(key);
        return DirectoryClient.Sign($"{name}@acme", signer, ClusterFile.Load(cluster.Folder.Yaml).Committee.Cluster);
    }

    private static async Task ChangeAsync(ReleasedCluster cluster, Action<DirectoryEdit> change)
    {
        await using BftClient admin = cluster.Folder.Connect("admin");
        await admin.Directory.ChangeAsync(change, cluster.Timeout);
    }

    private static async Task PublishAsync(ReleasedCluster cluster, string key, Topic topic, params int[] numbers)
    {
        await using BftClient client = cluster.Folder.Connect(key);
        await using Publisher publisher = await client.OpenPublisherAsync(topic, cancellationToken: cluster.Timeout);
        foreach (int number in numbers)
        {
            await publisher.PublishAsync(FixtureMessages.Create(topic, number), cluster.Timeout);
        }
    }

    private static async Task CommitAllAsync(ReleasedCluster cluster)
    {
        await cluster.WhenSettledAsync();
        await using BftClient client = cluster.Folder.Connect("alice");
        SubscriptionOptions options = new() { CursorName = "ledger", UntilEnd = true };
        await using Subscription subscription = await client.SubscribeAsync(Acme.Purged, options, cluster.Timeout);
        await foreach (Delivery delivery in subscription.WithCancellation(cluster.Timeout))
        {
            await subscription.CommitAsync(delivery, cluster.Timeout);
        }
    }
}
