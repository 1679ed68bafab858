using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>Words the advice for a client that lacks a right. Its command grants that right in that topic, and no more.</summary>
internal static class RightAdvice
{
    private const string NoClient = "The witnesses do not know this key, or it was removed. An admin adds a key with `bft client add`.";

    /// <summary>B8: returns why an organisation's clients and topics wait, and what ends that.</summary>
    public static string WaitOf(string organisation) =>
        $"The cluster was restored from backups, so the organisation '{organisation}' waits until its admin has run `bft directory confirm`.";

    /// <inheritdoc cref="ClusterFile.HowToAllow"/>
    public static string For(TopicRules rules, PublicKey key, bool toRead)
    {
        ClusterRules cluster = rules.Cluster;
        Topic topic = rules.Topic;
        string list = toRead ? "read" : "publish";
        DirectoryTopic? entry = rules.Entry;
        PolicySource source = rules.Source;
        string inFile = $"Add the client to the topic's '{list}' list in every copy of cluster.yaml.";
        if (!cluster.Directory.IsUsed || (source == PolicySource.File && entry is { Name: not "*" }))
        {
            return inFile;
        }

        if (cluster.Clients.ClientOf(key) is not { } client)
        {
            return NoClient;
        }

        if (rules.WaitedFor(key) is { } waiting)
        {
            return WaitOf(waiting);
        }

        if (topic == ClusterDirectory.Topic)
        {
            return "Only admins change the directory.";
        }

        if (rules.Owner is null)
        {
            return $"No organisation owns that name. A topic's name usually begins with its organisation's, as in acme/jobs. {inFile}";
        }

        if (BuiltInTopics.OrderedBy(topic.Name) is { } ordered)
        {
            return toRead ? For(cluster.Of(new Topic(ordered)), key, toRead) : "Only the topic's orderers publish there.";
        }

        if (IsPrivate(topic.Name) && entry is null)
        {
            return "Such a name is kept for the private topics of a client, and there is no such client. An ordinary topic of that "
                + "name needs an entry from `bft topic add`.";
        }

        if (IsPrivate(topic.Name) && toRead && (source == PolicySource.BuiltIn || entry?.Name == topic.Name))
        {
            return "That topic is private to the client or consumer in its name.";
        }

        if (source == PolicySource.BuiltIn && BuiltInTopics.Split(topic.Name) is (BuiltInTopics.Progress, var group)
            && cluster.Directory.GroupOf(group) is not null)
        {
            return $"An admin allows that with `bft group edit {group} --add-{(toRead ? "read" : "members")} {ShellWord.Of(client.Name)}`.";
        }

        // A new entry copies the wider one. Editing that one would grant the right in all its topics.
        string verb = source == PolicySource.Directory && entry?.Name == topic.Name ? "edit" : "add";
        string closed = source == PolicySource.Closed ? "Its entry is closed, because it was removed or its last change no longer counts. " : "";
        return $"{closed}An admin allows that with `bft topic {verb} {ShellWord.Of(topic.Name)} --add-{list} {ShellWord.Of(client.Name)}`.";
    }

    private static bool IsPrivate(string topic) =>
        BuiltInTopics.Split(topic) is (BuiltInTopics.Inbox or BuiltInTopics.Reply or BuiltInTopics.Gateway or BuiltInTopics.Parked, _);
}
