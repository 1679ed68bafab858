namespace Bft.Configuration;

/// <summary>The two lists of an entry. A group's members are its writers.</summary>
[Flags]
internal enum EntryLists
{
    None = 0,
    Writers = 1,
    Readers = 2,
}

/// <summary>D10: merges two changes of one entry, name by name and setting by setting.</summary>
internal sealed class EntryMerge(EntryLists replaced)
{
    private bool _hasConflict;

    /// <param name="before">The entry from which both changes began.</param>
    /// <param name="ours">What this change has made of it.</param>
    /// <param name="theirs">What the other has made of it.</param>
    /// <param name="replaced">The lists that this change has given whole.</param>
    /// <exception cref="DirectoryException">The changes conflict.</exception>
    public static T Of<T>(T? before, T ours, T? theirs, EntryLists replaced = EntryLists.None)
        where T : DirectoryEntry
    {
        bool isUntouched = before is null ? theirs is null : DirectoryCodec.AreEqual(before, theirs);
        if (isUntouched || DirectoryCodec.AreEqual(ours, theirs))
        {
            return ours;
        }

        EntryMerge merge = new(replaced);
        return merge.Entry(before, ours, theirs) is T merged && !merge._hasConflict ? merged : throw ConflictIn(ours);
    }

    public static DirectoryException ConflictIn(DirectoryEntry entry) => new(
        $"Another change of '{entry.Name}' was made at the same time, and conflicts with this one. Check the entry, and try again.");

    private DirectoryEntry? Entry(DirectoryEntry? before, DirectoryEntry ours, DirectoryEntry? theirs) => (before, ours, theirs) switch
    {
        (DirectoryTopic old, DirectoryTopic own, DirectoryTopic other) => own with
        {
            Publishers = Names(EntryLists.Writers, old.Publishers, own.Publishers, other.Publishers),
            Readers = Names(EntryLists.Readers, old.Readers, own.Readers, other.Readers),
            RetainBytes = Value(old.RetainBytes, own.RetainBytes, other.RetainBytes),
            RetainAge = Value(old.RetainAge, own.RetainAge, other.RetainAge),
            RetainHistoryAge = Value(old.RetainHistoryAge, own.RetainHistoryAge, other.RetainHistoryAge),
        },
        (DirectoryGroup old, DirectoryGroup own, DirectoryGroup other) => own with
        {
            Members = Names(EntryLists.Writers, old.Members, own.Members, other.Members),
            Readers = Names(EntryLists.Readers, old.Readers, own.Readers, other.Readers),
        },
        (DirectoryClient old, DirectoryClient own, DirectoryClient other) => own with
        {
            Key = Value(old.Key, own.Key, other.Key),
            Proof = own.Key == old.Key ? other.Proof : own.Proof,
            Weight = Value(old.Weight, own.Weight, other.Weight),
            MessagesPerSecond = Value(old.MessagesPerSecond, own.MessagesPerSecond, other.MessagesPerSecond),
            BytesPerSecond = Value(old.BytesPerSecond, own.BytesPerSecond, other.BytesPerSecond),
        },
        _ => null,
    };

    private T Value<T>(T before, T ours, T theirs)
    {
        if (Equals(ours, before))
        {
            return theirs;
        }

        _hasConflict |= !Equals(theirs, before) && !Equals(theirs, ours);
        return ours;
    }

    private string[] Names(EntryLists list, IReadOnlyList<string> before, IReadOnlyList<string> ours, IReadOnlyList<string> theirs)
    {
        string[] removed = Without(before, ours);
        string[] added = Without(Without(ours, before), theirs);

        // If both have replaced the same name, their union would grant more than either has asked for.
        _hasConflict |= added.Length > 0 && Without(removed, theirs).Length > 0 && Without(theirs, before).Length > 0;
        string[] merged = [.. Without(theirs, removed), .. added];
        HashSet<string> asked = new(ours, StringComparer.Ordinal);
        _hasConflict |= replaced.HasFlag(list) && !asked.SetEquals(before) && !asked.SetEquals(merged);
        return merged;
    }

    private static string[] Without(IEnumerable<string> names, IEnumerable<string> others) =>
        [.. names.Except(others, StringComparer.Ordinal)];
}
