namespace Bft.Configuration;

/// <summary>
/// D2: one organisation's entries whose retention is suspended, because removing an admin would have shortened it.
/// </summary>
/// <remarks>
/// A hold is the record that came back into force, or a removal if none did. Only a later record with another retention
/// ends it. An admin that adopts the entry or changes a list has not chosen to delete anything.
/// </remarks>
internal sealed class RetentionHolds
{
    private readonly Dictionary<EntryId, DirectoryRecord> _holds = []; // bound: the topics of former admins

    public IEnumerable<DirectoryRecord> All => _holds.Values;

    /// <summary>Returns the holds that are needed when only some of the records remain.</summary>
    public IEnumerable<DirectoryRecord> NeededFor(IEnumerable<DirectoryRecord> voided, IEnumerable<DirectoryRecord> remaining)
    {
        Dictionary<EntryId, DirectoryRecord> present = WinningTopics(remaining);
        foreach ((EntryId id, DirectoryRecord before) in WinningTopics(voided))
        {
            DirectoryRecord after = present.GetValueOrDefault(id) ?? new DirectoryRecord(new Removal(id.Kind, id.Name), 0);
            if (before.Beats(present.GetValueOrDefault(id)) && (_holds.ContainsKey(id) || MayKeepLess(after.Entry, before.Entry)))
            {
                yield return after;
            }
        }
    }

    public void Add(DirectoryRecord hold) => _holds[hold.Entry.Id] = hold;

    /// <summary>Takes a record of a present admin, which may end a hold.</summary>
    public void OnRecord(DirectoryRecord record)
    {
        if (_holds.TryGetValue(record.Entry.Id, out DirectoryRecord? hold) && record.Version >= hold.Version
            && (MayKeepLess(record.Entry, hold.Entry) || MayKeepLess(hold.Entry, record.Entry)))
        {
            _holds.Remove(record.Entry.Id);
        }
    }

    private static Dictionary<EntryId, DirectoryRecord> WinningTopics(IEnumerable<DirectoryRecord> records) => records
        .Where(record => record.Entry.Id.Kind == EntryKind.Topic)
        .GroupBy(record => record.Entry.Id)
        .ToDictionary(same => same.Key, same => same.Aggregate((best, next) => next.Beats(best) ? next : best));

    /// <summary>A removed entry leaves its topics to a wider one, which may have any retention.</summary>
    private static bool MayKeepLess(DirectoryEntry entry, DirectoryEntry than) => (entry, than) switch
    {
        (DirectoryTopic one, DirectoryTopic other) => one.RetainBytes < (other.RetainBytes ?? long.MaxValue)
            || one.RetainAge < (other.RetainAge ?? TimeSpan.MaxValue)
            || one.RetainHistoryAge < (other.RetainHistoryAge ?? TimeSpan.MaxValue),
        (Removal, Removal) => false,
        _ => true,
    };
}
