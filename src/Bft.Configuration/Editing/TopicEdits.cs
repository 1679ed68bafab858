using Bft.Protocol.Model;
using static Bft.Configuration.EditDraft;

namespace Bft.Configuration;

/// <summary>Sets, promises, purges and removes topics, and keeps their messages from new readers.</summary>
internal sealed class TopicEdits(DirectoryEdit edit, EditDraft draft)
{
    public void SetTopic(DirectoryTopic topic)
    {
        ArgumentNullException.ThrowIfNull(topic);
        Refuse(TopicPatternCheck.WhySuspect(topic.Name) is { } doubt
            ? $"'{topic.Name}' would probably miss the topics that you mean. {doubt}"
            : null);
        DirectoryTopic? before = draft.FindTopic(topic.Name);
        DirectoryTopic after = (DirectoryTopic)edit.Lists.Resolved(topic);
        Refuse((after.RetainBytes, after.RetainAge) == (before?.RetainBytes, before?.RetainAge) ? null : WhyTooShort(after));
        draft.Put(after);
        draft.Replay.Add(later => later.SetTopic(EntryMerge.Of(before, after, later.FindTopic(after.Name), edit.ReplacedLists)));
        draft.NoteOverruled(topic.Name);
    }

    public void MakeAppendOnly(string topic)
    {
        DirectoryTopic entry = draft.FindTopic(topic) ?? throw new DirectoryException($"The topic '{topic}' needs an entry of its own first.");
        TopicPromise promise = new(topic, new AppendOnlyPromise(AppendOnlyPromise.Unconfirmed, entry.RetainAge));
        Refuse(draft.WhyNot(promise) ?? draft.Cluster.Rules.WhyNoPromise(draft.Organisation, promise));
        Refuse(entry.RetainBytes is null ? null : $"An append-only topic has no limit in bytes. Remove the retainBytes of '{topic}'.");
        draft.Promises.Add(promise);
        edit.Orders.PromiseOrder(topic, entry.RetainAge);

        draft.Replay.Add(later =>
        {
            // Another admin's longer age must not become a promise that nobody has asked for.
            later.MakeAppendOnly(later.FindTopic(topic)?.RetainAge == entry.RetainAge ? topic : throw EntryMerge.ConflictIn(entry));
        });
    }

    /// <summary>A repetition passes <paramref name="wasShown"/>, so that it purges no topic of another entry unasked.</summary>
    public void RemoveTopic(string pattern, string[] spared, Predicate<Topic>? wasShown = null)
    {
        Refuse(draft.WhyNot(new Removal(EntryKind.Topic, pattern)));
        DirectoryEntry known = draft.FindOrClosed(new(EntryKind.Topic, pattern)) ?? throw new DirectoryException(
            $"The directory has no entry '{pattern}'. To delete the messages of a topic that has none, purge it.");
        draft.Put(known as Removal ?? new Removal(EntryKind.Topic, pattern) { HasPurged = !IsSpared(pattern) });
        draft.Replay.Add(later => later.Draft.RemoveAgain(known, () => later.Topics.RemoveTopic(pattern, spared, Includes)));
        if (edit.Consumers.ConsumersOf(pattern) is [_, ..])
        {
            draft.Put(new TopicConsumers(pattern, []));
        }

        edit.Orders.EndOrder(pattern);
        if (known is DirectoryTopic && !IsSpared(pattern))
        {
            draft.Closed.Add(known.Id);
            draft.Purges.Add(new PurgeRequest(pattern, Includes, IsRemoval: true));
        }

        bool Includes(Topic topic) =>
            draft.Cluster.RulesOf(topic) is { Source: PolicySource.Directory or PolicySource.Closed } rules && rules.Entry?.Name == pattern
            && !IsSpared(topic.Name) && wasShown?.Invoke(topic) != false;

        bool IsSpared(string name) => spared.Any(other => TopicPatterns.Covers(other, name));
    }

    public void RemoveTopic(string pattern, bool keepMessages)
    {
        if (!keepMessages || draft.FindOrClosed(new(EntryKind.Topic, pattern)) is not DirectoryTopic known || WhyExposed([known]) is not { } why)
        {
            RemoveTopic(pattern, spared: keepMessages ? [pattern] : []);
            KeepRemovedClosed();
            return;
        }

        SetTopic(new DirectoryTopic(pattern, [], []));
        edit.Consumers.SetConsumers(pattern, edit.Consumers.ConsumersOf(pattern), []);
        draft.Note($"{why} So the entry stays, and admits nobody. `bft topic edit` opens it, and `bft topic remove` deletes the messages.");
    }

    public void PurgeTopic(string pattern)
    {
        Refuse(draft.WhyNot(new Removal(EntryKind.Topic, pattern)));
        // A wide prefix must not take the mailboxes, the groups and the encryption keys along.
        bool isOfBuiltIn = BuiltInTopics.Includes(pattern) || BuiltInTopics.OrderedBy(pattern) is not null;
        draft.Purges.Add(new PurgeRequest(
            pattern, topic => isOfBuiltIn || (!BuiltInTopics.Includes(topic.Name) && BuiltInTopics.OrderedBy(topic.Name) is null)));
        draft.NamedPurges.AddRange(pattern.EndsWith('*') ? [] : [new Topic(pattern)]);
        draft.Replay.Add(later => later.PurgeTopic(pattern));
        if (draft.Find(new(EntryKind.Topic, pattern)) is Removal removed)
        {
            draft.Put(removed with { HasPurged = true });
        }
    }

    /// <summary>D2: the publishers of a removed topic go on, and do not know that others could now read what they send.</summary>
    public void KeepRemovedClosed()
    {
        draft.Replay.Add(later => later.Topics.KeepRemovedClosed());
        ClusterFile? after = null;
        foreach (Removal removal in draft.Changes.OfType<Removal>().Where(one => one.HasPurged && draft.Closed.Contains(one.Id)).ToArray())
        {
            DirectoryTopic known = draft.Before(removal.Id) as DirectoryTopic ?? DirectoryTopic.Closed(removal.Name);
            if (!removal.StaysClosed && WhyExposed(known, after ??= draft.Preview()) is { } why)
            {
                draft.Put(removal with { StaysClosed = true });
                draft.Note($"{why} So nobody can publish there until `bft topic add` gives it an entry again.");
            }
        }
    }

    /// <summary>D2: returns a sentence if an entry's topics have other readers in settings that lack it, or else null.</summary>
    private static string? WhyExposed(DirectoryTopic entry, ClusterFile after)
    {
        // D5: an entry of cluster.yaml has applied all along.
        return after.RulesOf(new Topic(entry.Name)) is { Entry: { } wider, Source: var source } && (source != PolicySource.File || wider.Name == "*")
            && string.Join(", ", DirectoryNames.Beyond(wider.Readers, entry.Readers)) is { Length: > 0 } others
                ? $"The messages of '{entry.Name}' would fall under the entry '{wider.Name}', which lets {others} read them."
                : null;
    }

    public string? WhyExposed(DirectoryTopic[] entries)
    {
        ClusterFile after = draft.Preview(without: entries);
        return entries.Select(entry => WhyExposed(entry, after)).FirstOrDefault(why => why is not null);
    }

    private string? WhyTooShort(DirectoryTopic entry) => draft.Cluster.RulesOf(new Topic(entry.Name)).EnforcedPromise is { } promise
        && (entry.RetainBytes is not null || entry.RetainAge < (promise.Age ?? TimeSpan.MaxValue))
            ? $"The topic '{entry.Name}' is append-only {TopicPromise.TermOf(promise)}, so its retention cannot be shortened."
            : null;
}
