using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

// The checks that keep an admin from publishing a record that would not count.
public sealed partial class DirectoryEdit
{
    /// <summary>The tag, names and signature of a change, and the framing of its message, take less than this.</summary>
    private const int ChangeOverhead = 256;

    /// <summary>
    /// Returns the records to publish. Those that take something away come first, and make room for the others.
    /// </summary>
    /// <exception cref="DirectoryException">The result would exceed a limit of the organisation.</exception>
    internal DirectoryRecord[] ToRecords(long nowMs = 0)
    {
        RequireRoom(Organisation.ClientsMax, "clients", "clientsMax", entry => entry is DirectoryClient);
        RequireRoom(Organisation.TopicsMax, "topics and groups", "topicsMax", entry => entry is DirectoryTopic or DirectoryGroup);
        foreach (Topic kept in Cluster.Directory.Promises.Made.Keys.Where(IsPurged))
        {
            Refuse($"The topic '{kept}' is append-only, so its messages cannot be deleted.");
        }

        Refuse(_before.Version < Sequence.MaxValue - 2 ? null
            : "An admin has published the highest possible version. Remove that admin's key from cluster.yaml.");
        return [.. Changes.OrderBy(entry => entry is not (RetiredKey or Removal))
            .ThenBy(entry => entry is not TopicSubjects) // A worker with subjects stops while its group is named without them.
            .ThenBy(entry => entry is not TopicConsumers) // U1: no new retention may apply before its consumers do.
            .Select(entry => new DirectoryRecord(entry, BaseVersion(entry, nowMs) + 1))];
    }

    /// <summary>
    /// Returns the records in three steps, so that an interruption exposes nothing and a repetition finishes the work.
    /// The purges come before the last step, because a topic whose entry is gone falls under a wider one.
    /// </summary>
    /// <inheritdoc cref="ToRecords" path="/exception"/>
    internal (DirectoryRecord[] Revoking, DirectoryRecord[] Setting, DirectoryRecord[] Removing) ToSteps(long nowMs = 0)
    {
        ILookup<int, DirectoryEntry> steps = ToRecords().Select(record => record.Entry).ToLookup(entry => entry switch
        {
            Removal { Kind: EntryKind.Client } => 1,
            RetiredKey when FindClient(entry.Name) is null => 1,
            Removal or TopicConsumers { Consumers: [] } => 3,
            _ => 2,
        });
        IEnumerable<DirectoryEntry> closed = steps[3].Where(entry => _closed.Contains(entry.Id)).Select(entry => Before(entry.Id))
            .Where(entry => entry is DirectoryTopic or DirectoryGroup).Select(entry => WithLists(entry!, _ => []));
        return (RecordsOf(steps[1].Concat(closed), 1), RecordsOf(steps[2], 2), RecordsOf(steps[3], 3));

        // A client's removal has the version of a change from the same base, and so wins over it.
        DirectoryRecord[] RecordsOf(IEnumerable<DirectoryEntry> entries, ulong step) =>
            [.. entries.Select(
                entry => new DirectoryRecord(entry, BaseVersion(entry, nowMs) + (entry is Removal ? Math.Max(step, 2) : step)))];
    }

    /// <summary>Divides records into the changes that carry them.</summary>
    internal List<List<DirectoryRecord>> Pack(IEnumerable<DirectoryRecord> records)
    {
        List<List<DirectoryRecord>> changes = [];
        int room = 0;
        foreach (DirectoryRecord record in records)
        {
            int bytes = DirectoryCodec.Encode(record).Length;

            // D6: a party ignores the whole of a change that has a record of a later format than its own.
            if (bytes > room || changes[^1].Count == DirectoryChange.RecordsMax
                || FormatOf(record) != FormatOf(changes[^1][0]))
            {
                changes.Add([]);
                room = RecordBytesMax - (record.Entry is TopicPurge ? PurgeConsent.LengthFor(Cluster.Committee.Size) : 0);
            }

            changes[^1].Add(record);
            room -= bytes;
        }

        return changes;

        static int FormatOf(DirectoryRecord record) => record.Entry is Removal { StaysClosed: true } ? 3
            : record.Entry.Id.Kind switch { < EntryKind.Consumers => 1, < EntryKind.Subjects => 2, _ => 3 };
    }

    /// <summary>
    /// Returns a sentence about a change that does not count in a later state of the directory, or null if all do.
    /// </summary>
    internal string? WhyLost(ClusterDirectory after, IEnumerable<DirectoryEntry>? published = null)
    {
        OrganisationEntries? entries = after.EntriesOf(Organisation.Name);
        DirectoryEntry? lost = (published ?? Changes).FirstOrDefault(entry =>
            !DirectoryCodec.AreEqual(entry, entries?.Records.GetValueOrDefault(entry.Id).Record?.Entry)
                || (published is null && entries!.Excess.Contains(entry.Id))
            || (entry is DirectoryClient client && _newKeys.ContainsKey(client.Key)
                && after.ClaimOf(client.Key)?.Client is null));
        return lost is null ? null
            : $"Another change was made at the same time, and this one does not count: {lost.Describe()}. Check the entry, and try again.";
    }

    /// <summary>
    /// Returns the name under which a list of the directory means the client or clients that the admin has named.
    /// </summary>
    internal string ListName(string name) =>
        name == EntryReader.AllClients || Cluster.Clients.Any(client => client.Name == name) ? name : Full(name);

    /// <summary>
    /// D6: whether the edit has to be checked against changes that the admin has passed over. A new key may have a name
    /// there, but that must not hold up the end of another key's rights.
    /// </summary>
    internal bool NeedsWholeDirectory => UnknownNames is not null
        && (UnknownNames.Count + _reusedNames.Count > 0 || (_newKeys.Count > 0 && !Changes.Any(entry => entry is RetiredKey)));

    internal void CheckAgainst(ClusterFile whole)
    {
        if (UnknownNames?.Find(name => whole.Rules.Clients.ClientWithName(name) is null) is { } unknown)
        {
            throw NoSuchName(unknown);
        }

        foreach (string name in _reusedNames)
        {
            RequireNoForeignRight(whole, name);
        }

        foreach ((PublicKey key, string name) in _newKeys)
        {
            Refuse(whole.NameOf(key) is { } other && other != name ? KeyIsTaken(name, other) : null);
        }
    }

    private static string KeyIsTaken(string name, string other) =>
        $"The key of {name} belongs to {other}. Each client needs a key of its own.";

    private static DirectoryException NoSuchName(string name) => new($"There is no client '{name}'. `bft client list` shows the names.");

    private int RecordBytesMax => Math.Min(DirectoryChange.RecordBytesMax, Cluster.Limits.MessageBytesMax - ChangeOverhead);

    private static void Refuse(string? problem)
    {
        if (problem is not null)
        {
            throw new DirectoryException(problem);
        }
    }

    private static IEnumerable<string> ListsOf(DirectoryEntry? entry) => entry switch
    {
        DirectoryTopic topic => topic.Publishers.Concat(topic.Readers),
        DirectoryGroup group => group.Members.Concat(group.Readers),
        _ => [],
    };

    private static DirectoryEntry WithLists(DirectoryEntry entry, Func<IReadOnlyList<string>, string[]> change) => entry switch
    {
        DirectoryTopic topic => topic with { Publishers = change(topic.Publishers), Readers = change(topic.Readers) },
        DirectoryGroup group => group with { Members = change(group.Members), Readers = change(group.Readers) },
        _ => entry,
    };

    /// <summary>D1: the clock puts an edit above an earlier one that has failed, and that may yet take effect.</summary>
    private ulong BaseVersion(long nowMs) => Math.Max(_before.Version, (ulong)Math.Max(0, nowMs));

    /// <summary>D2: a decision about a closed entry must get above the void record.</summary>
    private ulong BaseVersion(DirectoryEntry entry, long nowMs) => Math.Max(BaseVersion(nowMs), Cluster.Directory.Void.VersionOf(entry.Id));

    internal bool IsPurged(Topic topic) =>
        _purges.Exists(purge => TopicPatterns.Covers(purge.Pattern, topic.Name) && purge.Includes(topic));

    private string? WhyTooShort(DirectoryTopic entry) => Cluster.RulesOf(new Topic(entry.Name)).EnforcedPromise is { } promise
        && (entry.RetainBytes is not null || entry.RetainAge < (promise.Age ?? TimeSpan.MaxValue))
            ? $"The topic '{entry.Name}' is append-only {TopicPromise.TermOf(promise)}, so its retention cannot be shortened."
            : null;

    internal void Note(string sentence) => _notes.Add(sentence);

    private string Full(string name) => DirectoryNames.FullOf(name, Organisation.Name);

    /// <summary>
    /// An organisation that owns the plain topics of a group needs no suffix, so a group from before the directory
    /// keeps its progress.
    /// </summary>
    internal string GroupName(string name) =>
        Find(new(EntryKind.Group, Full(name))) is not DirectoryGroup
            && WhyNot(new Removal(EntryKind.Group, name)) is null ? name : Full(name);

    private string? WhyNot(DirectoryEntry entry) => Cluster.Directory.Ownership.WhyNot(Organisation, entry);

    private DirectoryEntry? Before(EntryId id) => _before.Records.GetValueOrDefault(id).Record?.Entry;

    private DirectoryEntry? Find(EntryId id) => _changes.TryGetValue(id, out DirectoryEntry? changed) ? changed : Before(id);

    private DirectoryEntry? FindOrClosed(EntryId id) => Find(id) ?? Cluster.Directory.ClosedAs(id);

    private void Put(DirectoryEntry entry)
    {
        Refuse(WhyNot(entry));
        Refuse(DirectoryCodec.Encode(new DirectoryRecord(entry, 0)).Length <= RecordBytesMax ? null
            : $"The entry '{entry.Name}' takes more than {RecordBytesMax} bytes. Name fewer clients, or use *@ORGANISATION.");
        if (DirectoryCodec.AreEqual(entry, Before(entry.Id)))
        {
            _changes.Remove(entry.Id);
        }
        else
        {
            _changes[entry.Id] = entry;
        }
    }

    /// <summary>With <paramref name="isNew"/>, another key under a closed name is another client, and no rotation.</summary>
    private void SetClient(DirectoryClient client, bool isNew = false)
    {
        Refuse(WhyNot(client) ?? WhyNotItsKey(client, client.Key));
        Refuse(Find(new(EntryKind.RetiredKey, client.Name, client.Key)) is null ? null
            : $"This key of {client.Name} was removed or replaced, and never counts again. Make a new one with `bft identity`.");
        DirectoryClient? old = FindClient(client.Name);
        Refuse(old is not null || Cluster.Rules.Clients.ClientWithName(client.Name) is null
            && Cluster.Rules.Clients.ClientWithName(DirectoryNames.ShortOf(client.Name)) is null
            ? null
            : $"cluster.yaml already lists a client named {DirectoryNames.ShortOf(client.Name)}. Choose another name.");
        bool wasOther = Before(client.Id) is Removal || (isNew && Before(client.Id) is null
            && Cluster.Directory.ClosedAs(client.Id) is { } closed && (closed as DirectoryClient)?.Key != client.Key);
        if (old is null && wasOther)
        {
            // An interrupted removal may have left rights and mail, which a new client of that name must not inherit.
            Unlist(client.Name);
            RequireNoForeignRight(Cluster, client.Name);
            _reusedNames.Add(client.Name);
        }

        if (Find(client.Id) is Removal || (old is null && wasOther))
        {
            _purges.AddRange(BuiltInTopics.OfClient(client.Name).Select(name =>
                new PurgeRequest(name, _ => true) { IsFirst = wasOther, IncludesEmpty = true }));
        }

        Retire(old?.Key == client.Key ? null : old);
        Put(client);
        _newKeys[client.Key] = client.Name;
        _replay.Add(later => later.SetClient(EntryMerge.Of(old, client, later.FindClient(client.Name)), isNew));
    }

    /// <summary>Only its owner can take a former client out of an entry, so the name is not free before that.</summary>
    private void RequireNoForeignRight(ClusterFile cluster, string client)
    {
        foreach (Organisation other in cluster.Directory.Organisations.Where(one => one.Name != Organisation.Name))
        {
            if (cluster.Directory.EntriesOf(other.Name)?.Entries
                .FirstOrDefault(entry => ListsOf(entry).Contains(client, StringComparer.Ordinal)) is { } naming)
            {
                Refuse($"The entry '{naming.Name}' of {other.Name} still names the former client {client}, whose rights a new one "
                    + $"must not inherit. Choose another name, or ask an admin of {other.Name} to take it out.");
            }
        }
    }

    private void Unlist(string client)
    {
        DirectoryEntry[] naming = [.. Entries.Where(entry => ListsOf(entry).Contains(client, StringComparer.Ordinal))];
        foreach (DirectoryEntry entry in naming)
        {
            Put(WithLists(entry, names => [.. names.Where(other => other != client)]));
        }
    }

    private void PurgeLeftMail()
    {
        _purges.AddRange(BuiltInTopics.OfClient("*").Select(pattern => new PurgeRequest(pattern, IsLeftMail) { IsFirst = true }));
        _replay.Add(later => later.PurgeLeftMail());
    }

    private bool IsLeftMail(Topic topic) =>
        BuiltInTopics.Split(topic.Name) is var (_, name) && Before(new(EntryKind.Client, name)) is Removal;

    private void SetRetired(RetiredKey retired)
    {
        Refuse(WhyNot(retired) ?? (Find(retired.Id) is null ? WhyNotItsKey(retired, retired.Key) : null));
        Put(retired);
        _newKeys[retired.Key] = retired.Name;
        _replay.Add(later => later.SetRetired(retired));
    }

    private string? WhyNotItsKey(DirectoryEntry entry, PublicKey key) =>
        (_newKeys.GetValueOrDefault(key) ?? Cluster.NameOf(key)) is { } other && other != entry.Name
            ? KeyIsTaken(entry.Name, other)
        : Cluster.Directory.ClaimOf(key) is { Name: null }
            ? $"The key of {entry.Name} has signed for several names, so it counts for none."
        : DirectoryCodec.AreEqual(entry, Before(entry.Id)) || NameProof.Holds(entry, Cluster.Committee.Cluster, _scheme) ? null
        : $"The key has not signed for the name {entry.Name} in this cluster. Its owner makes the entry with "
            + $"`bft identity {entry.Name} --cluster FILE --out DIR --show`.";

    private void Retire(DirectoryClient? client)
    {
        if (client is not null)
        {
            RetiredKey retired = new(client.Name, client.Key, client.Proof);
            Put(retired);
            NoteRetiredOrderer(retired, "Unless it is stolen, have the topic's owner replace it first with `bft topic edit --orderers`.");
        }
    }

    /// <summary>A repetition passes <paramref name="wasShown"/>, so that it purges no topic of another entry unasked.</summary>
    private void RemoveTopic(string pattern, string[] spared, Predicate<Topic>? wasShown = null)
    {
        Refuse(WhyNot(new Removal(EntryKind.Topic, pattern)));
        DirectoryEntry known = FindOrClosed(new(EntryKind.Topic, pattern)) ?? throw new DirectoryException(
            $"The directory has no entry '{pattern}'. To delete the messages of a topic that has none, purge it.");
        Put(known as Removal ?? new Removal(EntryKind.Topic, pattern) { HasPurged = !IsSpared(pattern) });
        _replay.Add(later => later.RemoveAgain(known, () => later.RemoveTopic(pattern, spared, Includes)));
        if (ConsumersOf(pattern) is [_, ..])
        {
            Put(new TopicConsumers(pattern, []));
        }

        EndOrder(pattern);
        if (known is DirectoryTopic && !IsSpared(pattern))
        {
            _closed.Add(known.Id);
            _purges.Add(new PurgeRequest(pattern, Includes, IsRemoval: true));
        }

        bool Includes(Topic topic) =>
            Cluster.RulesOf(topic) is { Source: PolicySource.Directory or PolicySource.Closed } rules && rules.Entry?.Name == pattern
            && !IsSpared(topic.Name) && wasShown?.Invoke(topic) != false;

        bool IsSpared(string name) => spared.Any(other => TopicPatterns.Covers(other, name));
    }

    /// <summary>
    /// A group's topic may have an entry of its own, such as for a longer retention, and its lists must follow the
    /// group's.
    /// </summary>
    private void FollowGroup(DirectoryGroup before, DirectoryGroup after)
    {
        foreach (DirectoryTopic topic in BuiltInTopics.OfGroup(after.Name).Select(FindTopic).OfType<DirectoryTopic>())
        {
            IEnumerable<string> ReadersOf(DirectoryGroup group) =>
                topic.Name == BuiltInTopics.Dead + group.Name ? group.Members : ListsOf(group);
            Put(Resolved(topic with
            {
                Publishers = Moved(topic.Publishers, before.Members, after.Members),
                Readers = Moved(topic.Readers, ReadersOf(before), ReadersOf(after)),
            }));
        }

        static string[] Moved(IEnumerable<string> list, IEnumerable<string> from, IEnumerable<string> to) =>
            [.. list.Except(from.Except(to, StringComparer.Ordinal), StringComparer.Ordinal)
                .Concat(to.Except(from, StringComparer.Ordinal))];
    }

    private void RemoveWithTopics(DirectoryEntry known, string[] topics)
    {
        Put(new Removal(known.Id.Kind, known.Name));
        _closed.UnionWith([known.Id, .. topics.Select(name => new EntryId(EntryKind.Topic, name))]);
        foreach (string name in topics)
        {
            if (FindOrClosed(new(EntryKind.Topic, name)) is DirectoryTopic or Removal { StaysClosed: true })
            {
                Put(new Removal(EntryKind.Topic, name));
            }

            _purges.Add(new PurgeRequest(name, _ => known is not Removal { Kind: EntryKind.Group }, IsRemoval: true));
        }
    }

    private DirectoryException NoClient(string name) => new(
        Cluster.ClientNamed(name, Admin) is not { } client ? $"{Organisation.Name} has no client '{name}'."
        : Organisation.Admins is [var last] && last == client.Key
            ? $"{client.Name} is the last admin of {Organisation.Name}, so that would lock the organisation out. To replace its "
                + "key, see 'Replace an admin key' in docs/directory.md."
        : client.Organisation is null || Cluster.Directory.ManagedBy(client.Key) is not null
            ? $"{client.Name} is listed in cluster.yaml, so only the witnesses' operators can change it."
        : $"The client {client.Name} does not belong to {Organisation.Name}.");

    private DirectoryEntry Resolved(DirectoryEntry entry)
    {
        Refuse(WhyNot(entry));
        HashSet<string> earlier = [.. ListsOf(Find(entry.Id))];

        // A new entry may copy a wider one, which still names a client that another organisation has removed.
        earlier.UnionWith(entry is DirectoryTopic ? ListsOf(_before.TopicFor(entry.Name)).Where(IsOfOther) : []);
        return WithLists(entry, names => names.Count > DirectoryCodec.NamesMax
            ? throw new DirectoryException(
                $"A list can name at most {DirectoryCodec.NamesMax} clients. Use *@ORGANISATION for more.")
            : [.. names.Select(name => earlier.Contains(name) ? name : Known(ListName(name)))
                .Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)]);
    }

    private bool IsOfOther(string name) =>
        name.Contains('@', StringComparison.Ordinal) && DirectoryNames.OrganisationOf(name) != Organisation.Name;

    /// <summary>A mistyped name must not wait for whoever takes it later.</summary>
    private string Known(string name)
    {
        bool isKnown = name == EntryReader.AllClients
            || (name.StartsWith("*@", StringComparison.Ordinal) ? Cluster.Directory.Ownership.Named(name[2..]) is not null
                : Find(new(EntryKind.Client, name)) is { } own ? own is DirectoryClient
                : Cluster.Rules.Clients.ClientWithName(name) is not null);
        if (isKnown)
        {
            return name;
        }

        if (UnknownNames is null || DirectoryNames.OrganisationOf(name) == Organisation.Name)
        {
            throw NoSuchName(name);
        }

        UnknownNames.Add(name);
        return name;
    }

    private void NoteOverruled(string pattern) => _notes.AddRange(Cluster.Topics
        .Where(listed => listed.Pattern != "*" && TopicPatterns.Overlap(listed.Pattern, pattern)).Take(1)
        .Select(listed =>
            $"cluster.yaml has the entry '{listed.Pattern}', which wins over '{pattern}' at each witness that has it."));

    private void RequireRoom(int max, string what, string setting, Func<DirectoryEntry?, bool> isCounted) =>
        Refuse(Changes.Any(entry => isCounted(entry) && !isCounted(Before(entry.Id)))
            && Entries.Count(isCounted) is var count && count > max
            ? $"{Organisation.Name} would have {count} {what}, and may have {max}. Remove some, or ask the operators to raise {setting}."
            : null);
}
