using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>D5: chooses the entry for a topic from those of cluster.yaml, those of the directory and the built-in ones.</summary>
internal sealed class TopicEntries(ClusterFile file, ClusterDirectory directory, KnownClients clients)
{
    /// <summary>Returns the entry that applies to a topic, with its lists of names, or null if none does.</summary>
    public DirectoryTopic? EntryFor(Topic topic, out PolicySource source)
    {
        source = PolicySource.BuiltIn;
        if (directory.IsUsed && topic == ClusterDirectory.Topic)
        {
            return new DirectoryTopic(topic.Name, [.. clients.NamesOf(directory.Ownership.Admins.Keys)], [EntryReader.AllClients]);
        }

        DirectoryTopic? listed = ListedFor(topic) is { } policy ? EntryOf(policy) : null;
        if (!directory.Applies || listed is { Name: not "*" })
        {
            source = PolicySource.File;
            return listed;
        }

        if (BuiltInTopics.OrderedBy(topic.Name) is { } ordered)
        {
            return OrderEntryOf(ordered);
        }

        Organisation? owner = directory.OwnerOf(topic);
        DirectoryTopic? published = directory.TopicFor(topic.Name);
        DirectoryTopic? wider = published ?? listed;
        DirectoryTopic? entry = published?.Name == topic.Name ? published : BuiltInFor(topic.Name, owner, wider);
        source = entry is { IsClosed: true } ? PolicySource.Closed
            : !ReferenceEquals(entry, wider) ? PolicySource.BuiltIn
            : published is null ? PolicySource.File
            : PolicySource.Directory;
        return entry;
    }

    public DirectoryTopic EntryOf(TopicPolicy listed) =>
        new(listed.Pattern, listed.PublisherNames ?? [.. clients.NamesOf(listed.Publishers)],
            listed.ReaderNames ?? [.. clients.NamesOf(listed.Readers)])
        {
            RetainBytes = listed.RetainBytes,
            RetainAge = listed.RetainAge,
            RetainHistoryAge = listed.RetainHistoryAge,
        };

    /// <summary>Returns the list of the clients that act for a consumer, or null if there is no such consumer.</summary>
    public IReadOnlyList<string>? ClientsOf(string consumer)
    {
        if (!TopicConsumers.IsGroup(consumer))
        {
            return clients.ClientWithName(consumer) is null ? null : [consumer];
        }

        return EntryFor(new Topic(consumer), out PolicySource source) is { } state
            && (source != PolicySource.BuiltIn || directory.GroupOf(consumer[BuiltInTopics.Progress.Length..]) is not null)
                ? state.Publishers
                : null;
    }

    /// <summary>Returns the entry of cluster.yaml with the topic's name, or else the one with its longest prefix.</summary>
    public TopicPolicy? ListedFor(Topic topic) =>
        file.Topics.Where(policy => policy.FitOf(topic) >= 0).MaxBy(policy => policy.FitOf(topic));

    /// <summary>O1: the records have no limit in bytes, so that no orderer can push out those of another.</summary>
    /// <remarks>A publisher may read them too, because it may wait for its message's position.</remarks>
    private DirectoryTopic? OrderEntryOf(string ordered)
    {
        if (directory.OrderOf(ordered) is not { } order || EntryFor(new Topic(ordered), out _) is not { } entry)
        {
            return null;
        }

        string[] orderers = [.. clients.NamesOf(order.Keys)];
        string[] admins = [.. clients.NamesOf(directory.Ownership.OwnerOf(ordered)!.Admins)];
        return new DirectoryTopic(BuiltInTopics.Order + ordered, orderers, [.. orderers, .. admins, .. entry.Readers, .. entry.Publishers])
        {
            RetainAge = entry.RetainAge + TimeSpan.FromMinutes(1),
            RetainHistoryAge = entry.RetainAge + TimeSpan.FromMinutes(1),
        };
    }

    private DirectoryTopic? BuiltInFor(string topic, Organisation? owner, DirectoryTopic? wider) =>
        BuiltInTopics.Split(topic) switch
        {
            null => topic == BuiltInTopics.Keys.Name ? BuiltInTopics.Keys : wider,
            (BuiltInTopics.Parked, _) => BuiltInTopics.ConsumerOf(topic) is { } consumer && ClientsOf(consumer) is { } names
                ? new DirectoryTopic(topic, names, names)
                : null,
            (var prefix and (BuiltInTopics.Inbox or BuiltInTopics.Reply), var name) when clients.ClientWithName(name) is not null =>
                BuiltInTopics.Mailbox(prefix, name),
            (var prefix and (BuiltInTopics.Gateway or BuiltInTopics.GatewayStatus), var name) when clients.ClientWithName(name) is { } client =>
                BuiltInTopics.OfGateway(prefix, name, client.Organisation is null || owner is null
                    ? wider?.Readers ?? []
                    : [$"*@{owner.Name}", .. clients.NamesOf(owner.Admins)]),
            (var prefix and (BuiltInTopics.Progress or BuiltInTopics.Dead), var name) when directory.GroupOf(name) is { } group =>
                BuiltInTopics.Group(prefix, group, owner!, clients.NamesOf(owner!.Admins)),

            // What a former client or group has left must not become readable under a wider entry.
            (BuiltInTopics.Progress or BuiltInTopics.Dead, var name) when directory.ClosedAs(new(EntryKind.Group, name)) is not null =>
                DirectoryTopic.Closed(topic),
            var (_, name) when directory.Ownership.Named(DirectoryNames.OrganisationOf(name)) is not null => null,
            (var prefix and (BuiltInTopics.Inbox or BuiltInTopics.Reply or BuiltInTopics.Gateway), _)
                when wider?.Name.StartsWith(prefix, StringComparison.Ordinal) != true => null,
            (var prefix and (BuiltInTopics.Progress or BuiltInTopics.Dead), var name) when wider is { Name: "*" } =>
                BuiltInTopics.Make(prefix, name, wider.Publishers, wider.Readers),
            _ => wider,
        };
}

/// <summary>Where the entry comes from that applies to a topic.</summary>
internal enum PolicySource
{
    File,
    Directory,
    BuiltIn,

    /// <summary>D2: the directory's newest record for the topic does not count.</summary>
    Closed,
}
