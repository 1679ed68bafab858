using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using static Bft.Configuration.EditDraft;

namespace Bft.Configuration;

/// <summary>U1: names the consumers for which topics keep their messages.</summary>
internal sealed class ConsumerEdits(DirectoryEdit edit, EditDraft draft)
{
    private const string ClientPrefix = "client/";

    public void KeepUntilDone(string pattern, IEnumerable<string> consumers)
    {
        Refuse(draft.FindTopic(pattern) is null ? $"The topic '{pattern}' needs an entry of its own first." : null);
        NameConsumers(pattern, consumers);
    }

    public IReadOnlyList<string> ConsumersOf(string pattern) =>
        (draft.Find(new(EntryKind.Consumers, pattern)) as TopicConsumers)?.Consumers ?? [];

    /// <summary>Takes full names, which need not exist any more.</summary>
    public void SetConsumers(string pattern, IReadOnlyList<string> before, IReadOnlyList<string> after)
    {
        Refuse(after.Count > TopicConsumers.CountMax ? $"A topic can name at most {TopicConsumers.CountMax} consumers." : null);
        if (before.SequenceEqual(after, StringComparer.Ordinal) && !draft.Cluster.Directory.HasVoidConsumers(pattern))
        {
            return;
        }

        TopicConsumers entry = new(pattern, after);
        if (ConsumersOf(pattern) is var present
            && !present.SequenceEqual(before, StringComparer.Ordinal) && !present.SequenceEqual(after, StringComparer.Ordinal))
        {
            throw EntryMerge.ConflictIn(entry);
        }

        draft.Put(entry);
        draft.Replay.Add(later => later.Consumers.SetConsumers(pattern, before, after));
        foreach (string dropped in before.Except(after, StringComparer.Ordinal))
        {
            draft.Note($"'{pattern}' no longer keeps messages for {dropped}.");
        }
    }

    public void SetSubjects(string pattern, IReadOnlyList<GroupSubject> after)
    {
        Refuse(after.Count > TopicSubjects.CountMax ? $"A topic can name at most {TopicSubjects.CountMax} subjects." : null);
        if (!after.SequenceEqual((draft.Find(new(EntryKind.Subjects, pattern)) as TopicSubjects)?.Subjects ?? []))
        {
            draft.Put(new TopicSubjects(pattern, after));
            draft.Replay.Add(later => later.Consumers.SetSubjects(pattern, after));
        }
    }

    public void RemoveConsumer(string consumer)
    {
        foreach (TopicConsumers held in draft.Entries.OfType<TopicConsumers>().ToArray())
        {
            draft.Put(held with { Consumers = [.. held.Consumers.Where(other => other != consumer)] });
        }

        if (draft.Cluster.Directory.HasHolds)
        {
            draft.Purges.Add(new PurgeRequest(BuiltInTopics.Parked + "*", topic => BuiltInTopics.ConsumerOf(topic.Name) == consumer));
        }
    }

    private void NameConsumers(string pattern, IEnumerable<string> words)
    {
        IReadOnlyList<string> before = ConsumersOf(pattern);
        SortedSet<string> after = new(StringComparer.Ordinal);
        List<GroupSubject> subjects = [];
        foreach (string word in words)
        {
            bool isName = before.Contains(word, StringComparer.Ordinal) || word.StartsWith(ClientPrefix, StringComparison.Ordinal);
            string[] parts = isName ? [word] : word.Split(GroupSubject.Separator, 2);
            string consumer = before.Contains(parts[0], StringComparer.Ordinal) ? parts[0] : ConsumerNamed(parts[0]);
            after.Add(consumer);
            if (parts is [_, string subject])
            {
                Refuse(TopicConsumers.IsGroup(consumer) ? null : $"'{parts[0]}' is a client, and only a group can have subjects.");
                Refuse(SubjectFilter.WhyIllegal([subject]));
                Refuse(Topic.WhyIllegal(subject) is null ? null : $"The subject pattern '{subject}' is too long or has a control character.");
                subjects.Add(new GroupSubject(consumer, subject));
            }
        }

        SetConsumers(pattern, before, [.. after]);
        if (after.Count > 0)
        {
            SetSubjects(pattern, [.. subjects.Distinct().OrderBy(one => one.ToString(), StringComparer.Ordinal)]);
        }
    }

    /// <summary>A mistyped name would keep all messages for ever.</summary>
    private string ConsumerNamed(string name)
    {
        bool isGroup = TopicConsumers.IsGroup(name);
        bool isClient = name.StartsWith(ClientPrefix, StringComparison.Ordinal);
        string plain = isGroup || isClient ? name.Split('/', 2)[1] : name;
        string group = BuiltInTopics.Progress + (draft.FindGroup(plain)?.Name ?? plain);
        string client = draft.ListName(plain);
        bool hasGroup = !isClient && (draft.FindGroup(plain) is not null || draft.Cluster.Rules.HasConsumer(group));
        bool hasClient = !isGroup && (draft.FindClient(plain) is not null || draft.Cluster.Rules.HasConsumer(client));
        Refuse(hasGroup && hasClient ? $"'{name}' is both a group and a client. Write group/{name} or client/{name}." : null);
        if (hasGroup || hasClient)
        {
            return hasGroup ? group : client;
        }

        // D6: another organisation's changes may be unread so far.
        bool mayExist = edit.UnknownNames is not null && DirectoryNames.OrganisationOf(client) != draft.Organisation.Name;
        Refuse(mayExist ? null : $"There is no group or client '{name}'. `bft group add` adds a group, and `bft client list` shows the clients.");
        Refuse(isGroup || isClient ? null : $"'{name}' may be a group or a client of another organisation. Write group/{name} or client/{name}.");
        edit.UnknownNames!.Add(isGroup ? group : client);
        return isGroup ? group : client;
    }
}
