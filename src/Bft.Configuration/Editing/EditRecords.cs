using Bft.Protocol.Model;
using static Bft.Configuration.EditDraft;

namespace Bft.Configuration;

/// <summary>Turns the changes of an edit into records, in an order that is safe to interrupt.</summary>
internal sealed class EditRecords(DirectoryEdit edit, EditDraft draft)
{
    /// <summary>
    /// Returns the records to publish. Those that take something away come first, and make room for the others.
    /// </summary>
    /// <exception cref="DirectoryException">The result would exceed a limit of the organisation.</exception>
    public DirectoryRecord[] ToRecords(long nowMs = 0)
    {
        RequireRoom(draft.Organisation.ClientsMax, "clients", "clientsMax", entry => entry is DirectoryClient);
        RequireRoom(draft.Organisation.TopicsMax, "topics and groups", "topicsMax", entry => entry is DirectoryTopic or DirectoryGroup);
        foreach (Topic kept in draft.Cluster.Directory.Promises.Made.Keys.Where(draft.IsPurged))
        {
            Refuse($"The topic '{kept}' is append-only, so its messages cannot be deleted.");
        }

        Refuse(draft.Base.Version < Sequence.MaxValue - 2 ? null
            : "An admin has published the highest possible version. Remove that admin's key from cluster.yaml.");
        return [.. draft.Changes.OrderBy(entry => entry is not (RetiredKey or Removal))
            .ThenBy(entry => entry is not TopicSubjects) // A worker with subjects stops while its group is named without them.
            .ThenBy(entry => entry is not TopicConsumers) // U1: no new retention may apply before its consumers do.
            .Select(entry => new DirectoryRecord(entry, draft.BaseVersion(entry, nowMs) + 1))];
    }

    /// <summary>
    /// Returns the records in three steps, so that an interruption exposes nothing and a repetition finishes the work.
    /// The purges come before the last step, because a topic whose entry is gone falls under a wider one.
    /// </summary>
    /// <inheritdoc cref="ToRecords" path="/exception"/>
    public (DirectoryRecord[] Revoking, DirectoryRecord[] Setting, DirectoryRecord[] Removing) ToSteps(long nowMs = 0)
    {
        ILookup<int, DirectoryEntry> steps = ToRecords().Select(record => record.Entry).ToLookup(entry => entry switch
        {
            Removal { Kind: EntryKind.Client } => 1,
            RetiredKey when draft.FindClient(entry.Name) is null => 1,
            Removal or TopicConsumers { Consumers: [] } => 3,
            _ => 2,
        });
        IEnumerable<DirectoryEntry> closed = steps[3].Where(entry => draft.Closed.Contains(entry.Id)).Select(entry => draft.Before(entry.Id))
            .Where(entry => entry is DirectoryTopic or DirectoryGroup).Select(entry => NameLists.WithLists(entry!, _ => []));
        return (RecordsOf(steps[1].Concat(closed), 1), RecordsOf(steps[2], 2), RecordsOf(steps[3], 3));

        // A client's removal has the version of a change from the same base, and so wins over it.
        DirectoryRecord[] RecordsOf(IEnumerable<DirectoryEntry> entries, ulong step) =>
            [.. entries.Select(
                entry => new DirectoryRecord(entry, draft.BaseVersion(entry, nowMs) + (entry is Removal ? Math.Max(step, 2) : step)))];
    }

    /// <summary>Divides records into the changes that carry them.</summary>
    public List<List<DirectoryRecord>> Pack(IEnumerable<DirectoryRecord> records)
    {
        List<List<DirectoryRecord>> changes = [];
        int room = 0;
        foreach (DirectoryRecord record in records)
        {
            int bytes = DirectoryCodec.Encode(record).Length;

            // D6: a party ignores the whole of a change that has a record of a later format than its own.
            if (bytes > room || changes[^1].Count == DirectoryChange.RecordsMax
                || DirectoryCodec.FormatOf(record) != DirectoryCodec.FormatOf(changes[^1][0]))
            {
                changes.Add([]);
                room = draft.RecordBytesMax - (record.Entry is TopicPurge ? PurgeConsent.LengthFor(draft.Cluster.Committee.Size) : 0);
            }

            changes[^1].Add(record);
            room -= bytes;
        }

        return changes;
    }

    /// <summary>
    /// Returns a sentence about a change that does not count in a later state of the directory, or null if all do.
    /// </summary>
    public string? WhyLost(ClusterDirectory after, IEnumerable<DirectoryEntry>? published = null)
    {
        OrganisationEntries? entries = after.EntriesOf(draft.Organisation.Name);
        DirectoryEntry? lost = (published ?? draft.Changes).FirstOrDefault(entry =>
            !DirectoryCodec.AreEqual(entry, entries?.Records.GetValueOrDefault(entry.Id).Record?.Entry)
                || (published is null && entries!.Excess.Contains(entry.Id))
            || (entry is DirectoryClient client && edit.Clients.IsNewKey(client.Key)
                && after.RegistrationOf(client.Key)?.Client is null));
        return lost is null ? null
            : $"Another change was made at the same time, and this one does not count: {lost.Describe()}. Check the entry, and try again.";
    }

    private void RequireRoom(int max, string what, string setting, Func<DirectoryEntry?, bool> isCounted) =>
        Refuse(draft.Changes.Any(entry => isCounted(entry) && !isCounted(draft.Before(entry.Id)))
            && draft.Entries.Count(isCounted) is var count && count > max
            ? $"{draft.Organisation.Name} would have {count} {what}, and may have {max}. Remove some, or ask the operators to raise {setting}."
            : null);
}
