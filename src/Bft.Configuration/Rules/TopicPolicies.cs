using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>Turns the entry for a topic into its policy, in which names have become keys and the consumers are filled in.</summary>
internal sealed class TopicPolicies(ClusterDirectory directory, KnownClients clients, TopicEntries entries)
{
    /// <summary>Returns null if no entry applies.</summary>
    public TopicPolicy? PolicyOf(TopicRules rules)
    {
        TopicPolicy? matched = MatchedBy(rules);
        return GatewayState.IsIn(rules.Topic) ? GatewayState.PolicyOf(rules.Cluster, rules.Topic, matched) : matched;
    }

    public TopicPolicy PolicyOf(DirectoryTopic entry) =>
        new(entry.Name, new ClientSet(clients, entry.Publishers), new ClientSet(clients, entry.Readers))
        {
            RetainBytes = entry.RetainBytes,
            RetainAge = entry.RetainAge,
            RetainHistoryAge = entry.RetainHistoryAge,
        };

    private TopicPolicy? MatchedBy(TopicRules rules)
    {
        if (!directory.Applies)
        {
            return entries.ListedFor(rules.Topic);
        }

        return rules.Entry is { } entry ? CombinedFor(rules.Topic, entry, rules.Source) : null;
    }

    private TopicPolicy CombinedFor(Topic topic, DirectoryTopic entry, PolicySource source)
    {
        if (source == PolicySource.Directory && directory.OrderOf(topic.Name) is { } order)
        {
            entry = entry with { Readers = [.. entry.Readers, .. clients.NamesOf(order.Keys)] };
        }

        if (source == PolicySource.Directory && directory.HasVoidConsumers(entry.Name))
        {
            // U1: the retention was chosen for a topic whose consumers are safe from it.
            return PolicyOf(entry.WithoutRetention());
        }

        return PolicyOf(entry) with { UntilDone = ConsumersOf(topic, entry, source) };
    }

    /// <summary>U1: a consumer that could lose its own state or its copies could never free its backlog.</summary>
    private IReadOnlyList<string> ConsumersOf(Topic topic, DirectoryTopic entry, PolicySource source)
    {
        OrganisationEntries? owned = directory.EntriesOf(directory.OwnerOf(topic)?.Name);
        if (BuiltInTopics.ReaderOf(topic.Name) is { } reader)
        {
            // M1: an entry with the topic's own name only changes the built-in one, and has often copied its age.
            bool isBuiltIn = source == PolicySource.BuiltIn || (source == PolicySource.Directory && entry.Name == topic.Name);
#if PLANTED
            isBuiltIn &= !Crypto.Planted.Is("unread-mail-ages-out");
#endif

            // A client that is blocked, or whose record does not count, may come back for its mail.
            return isBuiltIn && Topic.WhyIllegal(reader) is null
                && (!TopicConsumers.IsGroup(reader) || entries.EntryFor(new Topic(reader), out _) is not null)
                    ? [reader]
                    : [];
        }

        if (BuiltInTopics.ConsumerOf(topic.Name) is { } own)
        {
            return BuiltInTopics.Split(topic.Name) is (BuiltInTopics.Parked, _) || owned?.NamesConsumer(own) == true ? [own] : [];
        }

        bool isOfEntry = source == PolicySource.Directory && !BuiltInTopics.Includes(topic.Name);
        return isOfEntry && owned?.Find(EntryKind.Consumers, entry.Name) is TopicConsumers held ? held.Consumers : [];
    }
}
