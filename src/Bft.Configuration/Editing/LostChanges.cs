using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>B6: compares copies of the directory from before a restore with the present one.</summary>
internal static class LostChanges
{
    /// <param name="earlier">The copies, the newest first.</param>
    /// <param name="now">The present directory.</param>
    public static IEnumerable<DirectoryEntry> Between(IEnumerable<ClusterDirectory> earlier, ClusterDirectory now) => earlier
        .SelectMany(copy => copy.Organisations.SelectMany(one => RecordsOf(copy.EntriesOf(one.Name), now.EntriesOf(one.Name)))
            .Concat(PromisesOf(copy, now)))
        .DistinctBy(entry => entry.Id);

    /// <summary>B8: adds to an edit what its organisation's present admins had changed, and notes what it leaves out.</summary>
    public static void Repeat(DirectoryEdit edit, IReadOnlyList<ClusterDirectory> earlier)
    {
        ClusterDirectory now = edit.Cluster.Directory;
        Organisation own = edit.Organisation;
        DirectoryEntry[] lost = [.. Between(earlier, now).Where(entry => now.Ownership.WhyNot(own, entry) is null)];
        HashSet<string> purged = new(lost.OfType<TopicPurge>().Select(purge => purge.Name), StringComparer.Ordinal);

        // A removal must be judged by the wider entries as they will be, and an order needs its topic's entry.
        foreach (DirectoryEntry entry in lost.Where(IsOfPresentAdmin).OrderBy(entry => entry is Removal or TopicOrder))
        {
            // A purged mailbox shows that the name has gone to another client, which must not get the restored mail.
            bool isReused = entry is DirectoryClient client && purged.Contains(BuiltInTopics.Inbox + client.Name)
                && edit.FindClient(client.Name) is { } restored && restored.Key != client.Key;
            RepeatOne(edit, isReused ? new Removal(EntryKind.Client, entry.Name) : entry);
        }

        ClusterFile after = edit.Draft.Preview();
        foreach (Topic topic in purged.Order(StringComparer.Ordinal).Select(name => new Topic(name)))
        {
            // A later list of readers was not meant for the messages that the restore has brought back.
            if (edit.Cluster.RulesOf(topic).Entry is { } before && after.RulesOf(topic).Entry is { } later
                && BuiltInTopics.OrderedBy(topic.Name) is null && DirectoryNames.Beyond(later.Readers, before.Readers).Any())
            {
                RepeatOne(edit, new DirectoryTopic(topic.Name, [], []));
            }
        }

        Dictionary<EntryId, DirectoryEntry> repeated = edit.Changes.ToDictionary(entry => entry.Id);
        foreach (DirectoryEntry entry in lost.Where(entry => !DirectoryCodec.AreEqual(entry, repeated.GetValueOrDefault(entry.Id))))
        {
            edit.Note($"This lost change is not repeated: {entry.Describe()}.");
        }

        bool IsOfPresentAdmin(DirectoryEntry entry) =>
            earlier.Select(copy => copy.EntriesOf(own.Name)?.Records.GetValueOrDefault(entry.Id) ?? default)
                .FirstOrDefault(signed => ReferenceEquals(signed.Record?.Entry, entry)) is { Record: { } record } found
            && own.Admins.Contains(found.Admin) && !now.Void.Replaces(record);
    }

    /// <summary>B8: repeats a lost change. The restore may be meant to undo a deletion, so a topic or group is only closed.</summary>
    private static void RepeatOne(DirectoryEdit edit, DirectoryEntry lost)
    {
        switch (lost)
        {
            case Removal { StaysClosed: true } when edit.Draft.FindTopic(lost.Name) is null:
                edit.Draft.Put(new DirectoryTopic(lost.Name, [], []));
                break;
            case Removal { Kind: EntryKind.Topic }:
                edit.Topics.RemoveTopic(lost.Name, keepMessages: true);
                break;
            case Removal { Kind: EntryKind.Group }:
                edit.Draft.Put(new DirectoryGroup(lost.Name, []));
                break;
            case TopicOrder order when edit.Draft.FindTopic(order.Name) is not null && !edit.Draft.Cluster.Directory.IsSecond(order):
                edit.ReplacesOrders = true;
                edit.Orders.ContinueOrder(order);
                break;
            case not (CounterEntry or TopicOrder or Removal { Kind: EntryKind.Order }):
                edit.Draft.Put(lost);
                break;
            default:
                break;
        }
    }

    private static IEnumerable<DirectoryEntry> RecordsOf(OrganisationEntries? earlier, OrganisationEntries? now) =>
        (earlier?.Records.Values ?? []).Select(signed => signed.Record).Where(record => IsLost(record, now))
            .OrderBy(record => record.Version).Select(record => record.Entry);

    /// <summary>A record that takes away what the restored directory does not have needs no repeat.</summary>
    private static bool IsLost(DirectoryRecord record, OrganisationEntries? now)
    {
        if (now is not null && now.Records.TryGetValue(record.Entry.Id, out SignedRecord present) && present.Record.Version >= record.Version)
        {
            // An old file may have brought back an earlier order, or earlier orderers.
            return record.Entry is TopicOrder order && present.Record.Entry is TopicOrder applied && order.IsLaterThan(applied);
        }

        return record.Entry switch
        {
            Removal removal => removal.StaysClosed || now?.Find(removal.Kind, removal.Name) is not (null or Removal),
            RetiredKey retired => now?.RegistrationOf(retired.Key)?.Client is not null,
            TopicClosing or TopicPromise or Confirmation => false,

            // The end of an order and the purge of its topic repeat this. On its own, it would hit the order that goes on.
            TopicPurge purge when purge.Name.StartsWith(BuiltInTopics.Order, StringComparison.Ordinal) => false,
            _ => true,
        };
    }

    private static IEnumerable<DirectoryEntry> PromisesOf(ClusterDirectory earlier, ClusterDirectory now) => earlier.Promises.Made
        .Where(made => !(now.Promises.Made.GetValueOrDefault(made.Key)?.Seconds >= made.Value.Seconds))
        .OrderBy(made => made.Key).Select(made => new TopicPromise(made.Key.Name, made.Value));
}
