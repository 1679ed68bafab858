namespace Bft.Configuration;

// U1: the consumers for which topics keep their messages.
public sealed partial class DirectoryEdit
{
    private const string ClientPrefix = "client/";

    internal IReadOnlyList<string> ConsumersOf(string pattern) =>
        (Find(new(EntryKind.Consumers, pattern)) as TopicConsumers)?.Consumers ?? [];

    /// <summary>Takes full names, which need not exist any more.</summary>
    internal void SetConsumers(string pattern, IReadOnlyList<string> before, IReadOnlyList<string> after)
    {
        Refuse(after.Count > TopicConsumers.CountMax ? $"A topic can name at most {TopicConsumers.CountMax} consumers." : null);
        if (before.SequenceEqual(after, StringComparer.Ordinal))
        {
            return;
        }

        TopicConsumers entry = new(pattern, after);
        if (ConsumersOf(pattern) is var present
            && !present.SequenceEqual(before, StringComparer.Ordinal) && !present.SequenceEqual(after, StringComparer.Ordinal))
        {
            throw EntryMerge.ConflictIn(entry);
        }

        Put(entry);
        _replay.Add(later => later.SetConsumers(pattern, before, after));
        foreach (string dropped in before.Except(after, StringComparer.Ordinal))
        {
            Note($"'{pattern}' no longer keeps messages for {dropped}.");
        }
    }

    /// <summary>A mistyped name would keep all messages for ever.</summary>
    private string ConsumerNamed(string name)
    {
        bool isGroup = TopicConsumers.IsGroup(name);
        bool isClient = name.StartsWith(ClientPrefix, StringComparison.Ordinal);
        string plain = isGroup || isClient ? name.Split('/', 2)[1] : name;
        string group = BuiltInTopics.Progress + (FindGroup(plain)?.Name ?? plain);
        string client = ListName(plain);
        bool hasGroup = !isClient && (FindGroup(plain) is not null || Cluster.HasConsumer(group));
        bool hasClient = !isGroup && (FindClient(plain) is not null || Cluster.HasConsumer(client));
        Refuse(hasGroup && hasClient ? $"'{name}' is both a group and a client. Write group/{name} or client/{name}." : null);
        Refuse(hasGroup || hasClient ? null
            : $"There is no group or client '{name}'. `bft group add` adds a group, and `bft client list` shows the clients.");
        return hasGroup ? group : client;
    }

    private void RemoveConsumer(string consumer)
    {
        foreach (TopicConsumers held in Entries.OfType<TopicConsumers>().ToArray())
        {
            Put(held with { Consumers = [.. held.Consumers.Where(other => other != consumer)] });
        }

        if (Cluster.Directory.HasHolds)
        {
            _purges.Add(new PurgeRequest(BuiltInTopics.Parked + "*", topic => BuiltInTopics.ConsumerOf(topic.Name) == consumer));
        }
    }
}
