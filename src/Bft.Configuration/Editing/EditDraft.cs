using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>What an edit has collected so far, and the organisation's entries as they look with that.</summary>
internal sealed class EditDraft(ClusterFile cluster, PublicKey admin, Organisation organisation)
{
    /// <summary>The tag, names and signature of a change, and the framing of its message, take less than this.</summary>
    private const int ChangeOverhead = 256;

    public ClusterFile Cluster => cluster;

    public PublicKey Admin => admin;

    public Organisation Organisation => organisation;

    /// <summary>The organisation's entries when the edit began.</summary>
    public OrganisationEntries Base { get; } =
        cluster.Directory.EntriesOf(organisation.Name) ?? new OrganisationEntries(organisation, []);

    public OrderedDictionary<EntryId, DirectoryEntry> Changed { get; } = [];

    public IReadOnlyList<DirectoryEntry> Changes => Changed.Values;

    public List<PurgeRequest> Purges { get; } = [];

    /// <summary>These are purged even if no listing shows them, because their first batch may be on its way.</summary>
    public List<Topic> NamedPurges { get; } = [];

    public List<TopicPromise> Promises { get; } = [];

    public List<string> Notes { get; } = [];

    /// <summary>The removed entries that must admit nobody while their topics are purged.</summary>
    public HashSet<EntryId> Closed { get; } = [];

    /// <summary>D10: repeats each change on a later directory.</summary>
    public List<Action<DirectoryEdit>> Replay { get; } = [];

    public IEnumerable<DirectoryEntry> Entries =>
        Base.Records.Where(pair => !Changed.ContainsKey(pair.Key)).Select(pair => pair.Value.Record.Entry)
            .Concat(Changed.Values);

    public int RecordBytesMax => Math.Min(DirectoryChange.RecordBytesMax, Cluster.Limits.MessageBytesMax - ChangeOverhead);

    public static void Refuse(string? problem)
    {
        if (problem is not null)
        {
            throw new DirectoryException(problem);
        }
    }

    public DirectoryClient? FindClient(string name) => Find(new(EntryKind.Client, Full(name))) as DirectoryClient;

    public DirectoryTopic? FindTopic(string pattern) => Find(new(EntryKind.Topic, pattern)) as DirectoryTopic;

    public DirectoryGroup? FindGroup(string name) => Find(new(EntryKind.Group, GroupName(name))) as DirectoryGroup;

    public DirectoryEntry? Before(EntryId id) => Base.Records.GetValueOrDefault(id).Record?.Entry;

    public DirectoryEntry? Find(EntryId id) => Changed.TryGetValue(id, out DirectoryEntry? changed) ? changed : Before(id);

    public DirectoryEntry? FindOrClosed(EntryId id) => Find(id) ?? Cluster.Directory.ClosedAs(id);

    public string Full(string name) => DirectoryNames.FullOf(name, Organisation.Name);

    /// <summary>
    /// An organisation that owns the plain topics of a group needs no suffix, so a group from before the directory
    /// keeps its progress.
    /// </summary>
    public string GroupName(string name) =>
        Find(new(EntryKind.Group, Full(name))) is not DirectoryGroup
            && WhyNot(new Removal(EntryKind.Group, name)) is null ? name : Full(name);

    /// <summary>
    /// Returns the name under which a list of the directory means the client or clients that the admin has named.
    /// </summary>
    public string ListName(string name) =>
        name == EntryReader.AllClients || Cluster.Clients.Any(client => client.Name == name) ? name : Full(name);

    public string? WhyNot(DirectoryEntry entry) => Cluster.Directory.Ownership.WhyNot(Organisation, entry);

    public void Put(DirectoryEntry entry)
    {
        Refuse(WhyNot(entry));
        Refuse(DirectoryCodec.Encode(new DirectoryRecord(entry, 0)).Length <= RecordBytesMax ? null
            : $"The entry '{entry.Name}' takes more than {RecordBytesMax} bytes. Name fewer clients, or use *@ORGANISATION.");
        if (DirectoryCodec.AreEqual(entry, Before(entry.Id)))
        {
            Changed.Remove(entry.Id);
        }
        else
        {
            Changed[entry.Id] = entry;
        }
    }

    public void RemoveWithTopics(DirectoryEntry known, string[] topics)
    {
        Put(new Removal(known.Id.Kind, known.Name));
        Closed.UnionWith([known.Id, .. topics.Select(name => new EntryId(EntryKind.Topic, name))]);
        foreach (string name in topics)
        {
            if (FindOrClosed(new(EntryKind.Topic, name)) is DirectoryTopic or Removal { StaysClosed: true })
            {
                Put(new Removal(EntryKind.Topic, name));
            }

            Purges.Add(new PurgeRequest(name, _ => known is not Removal { Kind: EntryKind.Group }, IsRemoval: true));
        }
    }

    /// <summary>Repeats a removal, unless its name has been given to something else meanwhile.</summary>
    public void RemoveAgain(DirectoryEntry known, Action remove)
    {
        DirectoryEntry? present = FindOrClosed(known.Id);
        if (present is not Removal && (known is Removal || (present as DirectoryClient)?.Key != (known as DirectoryClient)?.Key))
        {
            throw EntryMerge.ConflictIn(known);
        }

        remove();
    }

    public void Note(string sentence) => Notes.Add(sentence);

    public void NoteOverruled(string pattern) => Notes.AddRange(Cluster.Topics
        .Where(listed => listed.Pattern != "*" && TopicPatterns.Overlap(listed.Pattern, pattern)).Take(1)
        .Select(listed =>
            $"cluster.yaml has the entry '{listed.Pattern}', which wins over '{pattern}' at each witness that has it."));

    public bool IsPurged(Topic topic) =>
        Purges.Exists(purge => TopicPatterns.Covers(purge.Pattern, topic.Name) && purge.Includes(topic));

    /// <summary>D1: the clock puts an edit above an earlier one that has failed, and that may yet take effect.</summary>
    public ulong BaseVersion(long nowMs) => Math.Max(Base.Version, (ulong)Math.Max(0, nowMs));

    /// <summary>D2: a decision about a closed entry must get above the void record.</summary>
    public ulong BaseVersion(DirectoryEntry entry, long nowMs) => Math.Max(BaseVersion(nowMs), Cluster.Directory.Void.VersionOf(entry.Id));

    /// <summary>Returns the settings as they will be once the changes are in force, and these entries are gone.</summary>
    public ClusterFile Preview(params IEnumerable<DirectoryEntry> without)
    {
        IEnumerable<DirectoryRecord> changes = Changes.Select(entry => new DirectoryRecord(entry, Base.Version + 1))
            .Concat(without.Select(entry => new DirectoryRecord(new Removal(entry.Id.Kind, entry.Name), Base.Version + 1)));
        IEnumerable<SignedRecord> records = Base.Records.Values.Concat(changes.Select(record => new SignedRecord(record, Admin)));
        return Cluster.With(Cluster.Directory.With(Organisation, new OrganisationEntries(Organisation, records)));
    }
}

/// <summary>Asks to purge some of the stored topics that match a pattern.</summary>
internal sealed record PurgeRequest(string Pattern, Predicate<Topic> Includes, bool IsRemoval = false)
{
    /// <summary>Whether it comes before the other changes, because it clears what an interrupted removal has left.</summary>
    public bool IsFirst { get; init; }

    /// <summary>Whether the pattern is one topic that is purged even if it is empty, because a sender may hold mail for it.</summary>
    public bool IncludesEmpty { get; init; }
}
