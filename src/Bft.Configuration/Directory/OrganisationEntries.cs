using System.Runtime.InteropServices;
using Bft.Crypto;

namespace Bft.Configuration;

/// <summary>
/// D1, D3: what counts of one organisation's records. It depends only on the set of records, and never changes.
/// </summary>
internal sealed class OrganisationEntries
{
    private readonly Dictionary<EntryId, SignedRecord> _records = [];
    private readonly Dictionary<PublicKey, KeyRegistration> _keys = [];
    private readonly Dictionary<string, DirectoryTopic> _prefixes = new(StringComparer.Ordinal);
    private readonly List<TopicConsumers> _holds = [];
    private readonly HashSet<string> _consumers = new(StringComparer.Ordinal);
    private readonly HashSet<EntryId> _excess;
    private readonly int[] _prefixLengths;
    private readonly ILookup<PublicKey, string> _otherNames;

    /// <param name="organisation">The organisation.</param>
    /// <param name="records">Its admins' records that are within its names.</param>
    /// <param name="history">Its admins' records with those that do not count, because their keys keep their names.</param>
    public OrganisationEntries(
        Organisation organisation, IEnumerable<SignedRecord> records, IEnumerable<DirectoryRecord>? history = null)
    {
        foreach (SignedRecord signed in records)
        {
            ref SignedRecord best = ref CollectionsMarshal.GetValueRefOrAddDefault(_records, signed.Record.Entry.Id, out _);
            best = signed.Record.Beats(best.Record) ? signed : best;
            Version = signed.Record.Entry is CounterEntry ? Version : Math.Max(Version, signed.Record.Version);
        }

        _excess =
        [
            .. Beyond(organisation.ClientsMax, entry => entry is DirectoryClient),
            .. Beyond(organisation.TopicsMax, entry => entry is DirectoryTopic or DirectoryGroup),
        ];
        foreach (DirectoryEntry entry in Entries)
        {
            if (NameProof.Of(entry) is var (key, _))
            {
                _keys[key] = new KeyRegistration(entry.Name, entry as DirectoryClient).Beside(_keys.GetValueOrDefault(key));
            }
            else if (entry.Name.EndsWith('*') && AsTopic(entry) is { } topic)
            {
                _prefixes[topic.Name[..^1]] = topic;
            }
            else if (entry is TopicConsumers held)
            {
                _holds.Add(held);
                _consumers.UnionWith(held.Consumers);
            }
        }

        _prefixLengths = [.. _prefixes.Keys.Select(prefix => prefix.Length).Distinct().OrderDescending()];
        _otherNames = (history ?? []).Select(record => record.Entry)
            .Where(entry => NameProof.Of(entry) is var (key, _) && RegistrationOf(key)?.Name != entry.Name)
            .Where(entry => DirectoryNames.OrganisationOf(entry.Name) == organisation.Name)
            .Where(entry => DirectoryNames.WhyNoClient(entry.Name) is null)
            .ToLookup(entry => NameProof.Of(entry)!.Value.Key, entry => entry.Name);
    }

    /// <summary>
    /// The highest version of any entry. A change takes the next one, so a new entry never displaces an older one.
    /// </summary>
    public ulong Version { get; }

    /// <summary>The winning record of each entry, including removals and entries beyond the limits.</summary>
    public IReadOnlyDictionary<EntryId, SignedRecord> Records => _records;

    public IReadOnlySet<EntryId> Excess => _excess;

    /// <summary>Like <see cref="ClusterDirectory.Digest"/>, but only over the streams of this organisation's admins.</summary>
    public Digest Digest { get; init; }

    public IEnumerable<DirectoryEntry> Entries =>
        _records.Where(pair => _excess.Count == 0 || !_excess.Contains(pair.Key)).Select(pair => pair.Value.Record.Entry);

    public DirectoryEntry? Find(EntryKind kind, string name) =>
        new EntryId(kind, name) is var id && _records.TryGetValue(id, out SignedRecord found) && !_excess.Contains(id)
            ? found.Record.Entry
            : null;

    /// <summary>U1: whether an entry names consumers, or has done so.</summary>
    public bool HasHolds => _holds.Count > 0;

    public bool NamesConsumer(string consumer) => _consumers.Contains(consumer);

    public IReadOnlyList<GroupSubject> SubjectsOf(string entry) => (Find(EntryKind.Subjects, entry) as TopicSubjects)?.Subjects ?? [];

    public bool HasEverHeld(string topic) => _holds.Exists(held => TopicPatterns.Covers(held.Name, topic));

    public KeyRegistration? RegistrationOf(PublicKey key) => _keys.GetValueOrDefault(key);

    /// <summary>D8: tells whether a record has ever given this key a name, whatever became of that record.</summary>
    public bool HasNamed(PublicKey key) => _keys.ContainsKey(key) || _otherNames.Contains(key);

    /// <summary>D4: returns each name that a key has ever been given, with that key.</summary>
    public IEnumerable<(PublicKey Key, string Name)> NamesEverGiven() =>
        _keys.Where(claim => claim.Value.Name is not null).Select(claim => (claim.Key, claim.Value.Name!))
            .Union(_otherNames.SelectMany(names => names.Select(name => (names.Key, name))));

    /// <summary>Returns the entry with the topic's name, or else the one with its longest prefix. It may be a closed one.</summary>
    public DirectoryTopic? TopicFor(string topic)
    {
        // A topic whose own name ends in * must not be taken for a prefix.
        if (!topic.EndsWith('*') && AsTopic(Find(EntryKind.Topic, topic)) is { } exact)
        {
            return exact;
        }

        foreach (int length in _prefixLengths)
        {
            if (length <= topic.Length && _prefixes.TryGetValue(topic[..length], out DirectoryTopic? wider))
            {
                return wider;
            }
        }

        return null;
    }

    /// <summary>Returns the client, group or topic entry that a topic belongs to, even if that is a removal.</summary>
    public DirectoryEntry? ClosestTo(string topic) =>
        (BuiltInTopics.Split(topic) is var (prefix, name)
            ? Find(prefix is BuiltInTopics.Progress or BuiltInTopics.Dead ? EntryKind.Group : EntryKind.Client, name)
            : null)
        ?? Find(EntryKind.Topic, topic)
        ?? Enumerable.Range(0, topic.Length + 1).Select(cut => Find(EntryKind.Topic, topic[..^cut] + '*'))
            .FirstOrDefault(entry => entry is not null);

    private static DirectoryTopic? AsTopic(DirectoryEntry? entry)
    {
#if PLANTED
        if (Planted.Is("removed-topic-opens") && entry is Removal)
        {
            return null;
        }
#endif
        return entry is Removal { StaysClosed: true } ? DirectoryTopic.Closed(entry.Name) : entry as DirectoryTopic;
    }

    private IEnumerable<EntryId> Beyond(int max, Func<DirectoryEntry, bool> isCounted)
    {
#if PLANTED
        max = Planted.Is("directory-ignores-limits") ? int.MaxValue : max;
#endif
        IEnumerable<DirectoryRecord> counted =
            _records.Values.Select(signed => signed.Record).Where(record => isCounted(record.Entry));
        return _records.Count <= max || counted.Count() <= max ? [] : counted
            .OrderBy(record => (record.Version, record.Entry.Id.Kind)).ThenBy(record => record.Entry.Name, StringComparer.Ordinal)
            .Skip(max).Select(record => record.Entry.Id);
    }
}

internal readonly record struct SignedRecord(DirectoryRecord Record, PublicKey Admin);

/// <summary>D4: what the entries say about one key.</summary>
/// <param name="Name">Its name, or null if it has signed for several.</param>
/// <param name="Client">Its entry, or null if it is retired or has several names.</param>
internal sealed record KeyRegistration(string? Name, DirectoryClient? Client)
{
    public KeyRegistration Beside(KeyRegistration? other) => other is null ? this :
#if PLANTED
        Planted.Is("directory-retired-key-returns") ? (Client is null ? other : this) :
#endif
        new KeyRegistration(other.Name == Name ? Name : null, null);
}
