namespace Bft.Configuration;

// How an edit is repeated on a directory that others have changed since it began. Rule D10.
public sealed partial class DirectoryEdit
{
    /// <summary>Returns the same changes, merged into the present directory.</summary>
    /// <param name="present">The settings with that directory.</param>
    /// <param name="published">What an earlier attempt has published before it lost its lease, or null.</param>
    /// <exception cref="DirectoryException">A change conflicts with another, or is no longer valid.</exception>
    internal DirectoryEdit Rebase(ClusterFile present, IEnumerable<DirectoryEntry>? published)
    {
        DirectoryEdit later = new(present, Admin, _scheme);
        if (later._before == _before && published is null)
        {
            return this;
        }

        try
        {
            foreach (Action<DirectoryEdit> change in _replay)
            {
                change(later);
            }
        }
        catch (DirectoryException conflict) when (published is not null)
        {
            throw new DirectoryException($"{conflict.Message} The rest of this change has taken effect.");
        }

        if (published is not null)
        {
            // Nobody can undo a purge, but the entries must get above a rival's record that arrives late.
            later._purges.Clear();
            later.NamedPurges.Clear();
            foreach (DirectoryEntry entry in published.Select(one => later.Before(one.Id)).OfType<DirectoryEntry>())
            {
                later._changes.TryAdd(entry.Id, entry);
            }
        }

        return later;
    }

    /// <summary>Repeats a removal, unless its name has been given to something else meanwhile.</summary>
    private void RemoveAgain(DirectoryEntry known, Action remove)
    {
        DirectoryEntry? present = FindOrClosed(known.Id);
        if (present is not Removal && (known is Removal || (present as DirectoryClient)?.Key != (known as DirectoryClient)?.Key))
        {
            throw EntryMerge.ConflictIn(known);
        }

        remove();
    }
}
