using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>What the messaging patterns need to know of a client's copy of the directory.</summary>
internal static class DirectoryLookups
{
    public static bool HasDirectory(this BftClient client) => client.Committees.Directory!.IsUsed;

    public static IEnumerable<PublicKey> FormerKeys(this BftClient client) => client.Cluster.Rules.Clients.FormerKeysOf(client.Identity);

    /// <summary>Names the sender against whose share of this client's memory or disk a key's messages count.</summary>
    public static string SenderOf(this BftClient client, PublicKey key) =>
        client.ForeignSenderOf(key) ?? client.Cluster.NameOf(key) ?? key.ToString();

    /// <summary>Names the other organisation that a key counts for, or returns null if it is a sender by itself.</summary>
    /// <remarks>Another organisation can make any number of keys, so all of them are one sender. So are all unknown keys.</remarks>
    public static string? ForeignSenderOf(this BftClient client, PublicKey key)
    {
        ClusterFile cluster = client.Cluster;
        ClusterDirectory directory = cluster.Directory;
        if (directory.Organisations.Count < 2)
        {
            return null;
        }

        if (directory.OrganisationOf(key) is { } other && other != directory.OrganisationOf(client.Identity))
        {
            return $"*@{other}";
        }

        return cluster.NameOf(key) is null ? "unknown keys" : null;
    }

    /// <summary>Returns the folder of the client's key, or the one that it has used before a rotation.</summary>
    public static string OwnFolder(this BftClient client, Func<PublicKey, string> pathOf) =>
        client.Cluster.Rules.Clients.FolderOf(client.Identity, pathOf);

    /// <summary>Returns a topic's last purge, without its streams, or null if there was none.</summary>
    public static TopicPurged? LastPurgeOf(this BftClient client, Topic topic) =>
        client.Cluster.Directory is { IsUsed: true } directory && directory.PurgeOf(topic) is { } purge
            ? new TopicPurged(topic, purge.Record.Version, []) { Admin = client.Cluster.NameOf(purge.Admin) }
            : null;

    public static IEnumerable<Topic> PurgedTopics(this ClusterDirectory directory) => directory.Organisations
        .SelectMany(one => directory.EntriesOf(one.Name)?.Entries ?? []).OfType<TopicPurge>()
            .Select(purge => new Topic(purge.Name));

    /// <inheritdoc cref="ClusterDirectory.IsDeleted"/>
    public static bool IsDeleted(this BftClient client, Topic topic) => client.Cluster.Directory.IsDeleted(topic);

    /// <summary>Completes when the client's copy changes. Take it before looking at the copy.</summary>
    public static Task NextDirectory(this BftClient client) => client.Committees.Directory!.Changed.Next;
}
