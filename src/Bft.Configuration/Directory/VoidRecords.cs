using System.Collections.Immutable;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>D2: the newest record of each entry among those that were certified, but do not count. It never changes.</summary>
/// <remarks>
/// Witnesses ack a record only from an admin that may set it (D7), so each of these counted once. Its admin has been
/// removed since, or its organisation has lost the name. It grants nothing any more. But if it just vanished, a topic's
/// messages would fall under a wider entry, and an older record would come back. So it closes its entry until a present
/// admin sets or removes that. All parties read the same records, so a new witness closes the same entries.
/// </remarks>
/// <param name="Newest">The records, without their lists of rights.</param>
/// <param name="Slots">The last batch that was read in each stream of a key that is no admin.</param>
internal sealed record VoidRecords(
    ImmutableDictionary<EntryId, DirectoryRecord> Newest, // bound: what D7 has allowed each former admin
    ImmutableSortedDictionary<StreamId, Sequence> Slots)
{
    /// <summary>A thief must not close an entry for ever with a version that has no successor.</summary>
    private const ulong VersionMax = 1UL << 61;

    public static VoidRecords None { get; } = new([], ImmutableSortedDictionary<StreamId, Sequence>.Empty);

    public IEnumerable<Slot> Tips => Slots.Select(slot => new Slot(slot.Key, slot.Value));

    /// <summary>Tells whether records of this kind have an effect when they are void.</summary>
    public static bool Keeps(EntryKind kind) => kind
        is EntryKind.Client or EntryKind.Topic or EntryKind.Group or EntryKind.Consumers or EntryKind.Order or EntryKind.Closing
        or EntryKind.Confirmation or EntryKind.Acceptance;

    /// <summary>Returns the note that stands for some void records of an organisation.</summary>
    public static AdminPart NoteOf(string organisation, IEnumerable<DirectoryRecord> records, IEnumerable<Slot> tips) =>
        AdminPart.OfNote(AdminPart.VoidNote) with
        {
            Tips = [.. tips],
            Records = [.. records.Where(one => Keeps(one.Entry.Id.Kind) && !NamesOther(organisation, one.Entry)).Select(Stripped)],
        };

    public Sequence NextOf(StreamId stream) => Slots.TryGetValue(stream, out Sequence last) ? last.Following : default;

    public ulong VersionOf(EntryId id) => Newest.GetValueOrDefault(id)?.Version ?? 0;

    /// <summary>Tells whether a void record has replaced one that would otherwise count.</summary>
    public bool Replaces(DirectoryRecord record) => !Newest.IsEmpty && VersionOf(record.Entry.Id) > record.Version;

    public VoidRecords With(AdminPart note)
    {
        ImmutableDictionary<EntryId, DirectoryRecord> newest = Newest;
        foreach (DirectoryRecord record in note.Records)
        {
#if PLANTED
            if ((Crypto.Planted.Is("void-record-opens-topic") && record.Entry is DirectoryTopic)
                || (Crypto.Planted.Is("closing-ends-with-its-admin") && record.Entry is TopicClosing))
            {
                continue;
            }
#endif
            if (record.Beats(newest.GetValueOrDefault(record.Entry.Id)))
            {
                newest = newest.SetItem(record.Entry.Id, record);
            }
        }

        IEnumerable<Slot> later = note.Tips.Where(tip => tip.Sequence >= NextOf(tip.Stream));
        return new VoidRecords(newest, Slots.SetItems(later.Select(tip => KeyValuePair.Create(tip.Stream, tip.Sequence))));
    }

    public IEnumerable<AdminPart> Save()
    {
        AdminPart empty = AdminPart.OfNote(AdminPart.VoidNote);
        return Newest.Values.OrderBy(one => one.Entry.Name, StringComparer.Ordinal).ThenBy(one => one.Entry.Id.Kind)
            .Chunk(AdminPart.RecordsMax).Select(records => empty with { Records = records })
            .Concat(Tips.Chunk(1024).Select(tips => empty with { Tips = tips }));
    }

    /// <summary>D3: what has another organisation in its name was never this one's, whatever the patterns were.</summary>
    private static bool NamesOther(string organisation, DirectoryEntry entry) => entry is Confirmation
        ? entry.Name != organisation
        : (entry.Id.Kind is EntryKind.Client or EntryKind.Group or EntryKind.Acceptance || BuiltInTopics.Split(entry.Name) is not null)
            && DirectoryNames.OrganisationOf(entry.Name) is { } named && named != organisation;

    private static DirectoryRecord Stripped(DirectoryRecord record) => new(
        record.Entry.Id.Kind switch
        {
            EntryKind.Topic => new DirectoryTopic(record.Entry.Name, [], []),
            EntryKind.Group => new DirectoryGroup(record.Entry.Name, []),
            _ => record.Entry,
        },
        Math.Min(record.Version, VersionMax));
}
