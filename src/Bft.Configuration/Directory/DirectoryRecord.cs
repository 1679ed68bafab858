using Bft.Crypto;

namespace Bft.Configuration;

/// <summary>The numbers are those of the format.</summary>
internal enum EntryKind : byte
{
    Client = 1,
    Topic = 2,
    Group = 3,
    RetiredKey = 4,
    Purge = 5,
    Closing = 6,
    Promise = 7,
    Consumers = 8,
    Order = 9,
    Subjects = 10,
    Confirmation = 11,
    Acceptance = 12,
}

/// <summary>Names an entry within its organisation. Of all records with one id, one counts.</summary>
internal readonly record struct EntryId(EntryKind Kind, string Name, PublicKey Key = default);

internal sealed record DirectoryRecord(DirectoryEntry Entry, ulong Version)
{
    /// <summary>D1: the higher version wins. In a tie a removal wins, and then the higher bytes.</summary>
    public bool Beats(DirectoryRecord? other) =>
#if PLANTED
        Planted.Is("directory-last-record-wins") ||
#endif
        other is null
        || (Version != other.Version ? Version > other.Version
            : Entry is Removal != other.Entry is Removal ? Entry is Removal
            : DirectoryCodec.Encode(this).AsSpan().SequenceCompareTo(DirectoryCodec.Encode(other)) > 0);
}
