using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>A change of the directory was refused, or did not take effect. The message says why.</summary>
public sealed class DirectoryException(string message) : BftException(PlainText.Escape(message));

/// <summary>
/// Collects an admin's changes, and checks each against the directory. Nothing happens until the edit is applied.
/// </summary>
/// <remarks>
/// Short names mean the admin's own organisation. A method that refuses a change throws <see cref="DirectoryException"/>.
/// Asking for what is already the case changes nothing, so an edit whose outcome is unknown can be repeated.
/// </remarks>
public sealed partial class DirectoryEdit
{
    private readonly ISignatureScheme _scheme;
    private readonly OrganisationEntries _before;
    private readonly OrderedDictionary<EntryId, DirectoryEntry> _changes = [];
    private readonly Dictionary<PublicKey, string> _newKeys = [];
    private readonly List<string> _reusedNames = [];
    private readonly List<PurgeRequest> _purges = [];
    private readonly List<TopicPromise> _promises = [];
    private readonly List<string> _notes = [];
    private readonly HashSet<EntryId> _closed = [];
    private readonly List<Action<DirectoryEdit>> _replay = []; // repeats each change on a later directory

    internal DirectoryEdit(ClusterFile cluster, PublicKey admin, ISignatureScheme scheme)
    {
        (Cluster, Admin, _scheme) = (cluster, admin, scheme);
        Organisation = cluster.Directory.ManagedBy(admin) ?? throw new DirectoryException(cluster.Directory.IsUsed
            ? $"The key of {cluster.NameOf(admin) ?? admin.ToString()} is not listed under the admins of any organisation."
            : "This cluster has no directory, because the witnesses' cluster.yaml has no organisations. See docs/directory.md.");
        _before = cluster.Directory.EntriesOf(Organisation.Name) ?? new OrganisationEntries(Organisation, []);
    }

    /// <summary>The admin's organisation.</summary>
    public Organisation Organisation { get; }

    /// <summary>The entries that will be published, apart from purges.</summary>
    public IReadOnlyList<DirectoryEntry> Changes => _changes.Values;

    /// <summary>Sentences about changes that are valid, but may not do what was meant.</summary>
    public IReadOnlyList<string> Notes => _notes;

    internal ClusterFile Cluster { get; }

    internal PublicKey Admin { get; }

    internal ISignatureScheme Scheme => _scheme;

    /// <summary>D10: the edit as it was merged and published, or null before that.</summary>
    internal DirectoryEdit? Applied { get; set; }

    /// <summary>D10: the lists that were given whole, so that another change of them is a conflict.</summary>
    internal EntryLists ReplacedLists { get; set; }

    /// <summary>D6: the names that must be checked once the other organisations' changes are read, or null if those are.</summary>
    internal List<string>? UnknownNames { get; init; }

    internal IReadOnlyList<PurgeRequest> Purges => _purges;

    internal IReadOnlyList<TopicPromise> Promises => _promises;

    /// <summary>These are purged even if no listing shows them, because their first batch may be on its way.</summary>
    internal List<Topic> NamedPurges { get; } = [];

    /// <summary>Purges that delete nothing more. They tell clients which of their state is of no use.</summary>
    internal DirectoryRecord[] AdoptedPurges { get; private set; } = [];

    /// <summary>B8: the record that ends the organisation's wait. It is published last.</summary>
    internal DirectoryRecord? Confirmed { get; private set; }

    /// <summary>The changes, the promises and the confirmation.</summary>
    internal IEnumerable<DirectoryEntry> Outcome => Changes.Concat(_promises).Concat(Confirmed is null ? [] : [Confirmed.Entry]);

    private IEnumerable<DirectoryEntry> Entries =>
        _before.Records.Where(pair => !_changes.ContainsKey(pair.Key)).Select(pair => pair.Value.Record.Entry)
            .Concat(_changes.Values);

    /// <summary>Returns the organisation's client with this name, or null.</summary>
    public DirectoryClient? FindClient(string name) => Find(new(EntryKind.Client, Full(name))) as DirectoryClient;

    /// <summary>Returns the organisation's entry with exactly this name or pattern, or null.</summary>
    public DirectoryTopic? FindTopic(string pattern) => Find(new(EntryKind.Topic, pattern)) as DirectoryTopic;

    /// <summary>Returns the organisation's group with this name, or null.</summary>
    public DirectoryGroup? FindGroup(string name) => Find(new(EntryKind.Group, GroupName(name))) as DirectoryGroup;

    /// <summary>Adds a client, or changes the weight and rates of one that has this key already.</summary>
    public void AddClient(DirectoryClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        Refuse(FindClient(client.Name) is { } other && other.Key != client.Key
            ? $"The client {other.Name} exists already, with another key. Rotate its key, or choose another name."
            : null);
        SetClient(client, isNew: true);
    }

    /// <summary>
    /// Gives a client another key. It keeps its rights, rates, mailbox and groups, and the old key never counts again.
    /// </summary>
    public void RotateClient(DirectoryClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        SetClient((FindClient(client.Name) ?? throw NoClient(client.Name)) with { Key = client.Key, Proof = client.Proof });
    }

    /// <summary>
    /// Removes a client, also from the organisation's lists, and purges its mailbox. Its key never counts again.
    /// </summary>
    public void RemoveClient(string name)
    {
        DirectoryEntry known = FindOrClosed(new(EntryKind.Client, Full(name))) ?? throw NoClient(name);
        Retire(known as DirectoryClient);
        RemoveWithTopics(known, BuiltInTopics.OfClient(known.Name));
        Unlist(known.Name);
        RemoveConsumer(known.Name);
        _replay.Add(later => later.RemoveAgain(known, () => later.RemoveClient(name)));
    }

    /// <summary>Adds or replaces the entry for a topic or prefix.</summary>
    public void SetTopic(DirectoryTopic topic)
    {
        ArgumentNullException.ThrowIfNull(topic);
        Refuse(TopicPatternCheck.WhySuspect(topic.Name) is { } doubt
            ? $"'{topic.Name}' would probably miss the topics that you mean. {doubt}"
            : null);
        DirectoryTopic? before = FindTopic(topic.Name);
        DirectoryTopic after = (DirectoryTopic)Resolved(topic);
        Refuse((after.RetainBytes, after.RetainAge) == (before?.RetainBytes, before?.RetainAge) ? null : WhyTooShort(after));
        Put(after);
        _replay.Add(later => later.SetTopic(EntryMerge.Of(before, after, later.FindTopic(after.Name), ReplacedLists)));
        NoteOverruled(topic.Name);
    }

    /// <summary>Lets an entry's topics keep each message until these consumers are done with it. An empty list ends that.</summary>
    /// <param name="pattern">The entry's name or pattern.</param>
    /// <param name="consumers">
    /// Groups, and clients such as a gateway. <c>group/NAME</c> and <c>client/NAME</c> say which is meant. A group that takes
    /// only some subjects is listed as <c>NAME=PATTERN</c>, once for each pattern.
    /// </param>
    public void KeepUntilDone(string pattern, IEnumerable<string> consumers)
    {
        Refuse(FindTopic(pattern) is null ? $"The topic '{pattern}' needs an entry of its own first." : null);
        NameConsumers(pattern, consumers);
    }

    /// <summary>Promises that a topic is never purged, and keeps each message for its entry's age, or else for ever.</summary>
    /// <remarks>Nobody can take this back. The topic needs an entry of its own, without a limit in bytes.</remarks>
    public void MakeAppendOnly(string topic)
    {
        DirectoryTopic entry = FindTopic(topic) ?? throw new DirectoryException($"The topic '{topic}' needs an entry of its own first.");
        TopicPromise promise = new(topic, new AppendOnlyPromise(AppendOnlyPromise.Unconfirmed, entry.RetainAge));
        Refuse(WhyNot(promise) ?? Cluster.Rules.WhyNoPromise(Organisation, promise));
        Refuse(entry.RetainBytes is null ? null : $"An append-only topic has no limit in bytes. Remove the retainBytes of '{topic}'.");
        _promises.Add(promise);
        PromiseOrder(topic, entry.RetainAge);

        _replay.Add(later =>
        {
            // Another admin's longer age must not become a promise that nobody has asked for.
            later.MakeAppendOnly(later.FindTopic(topic)?.RetainAge == entry.RetainAge ? topic : throw EntryMerge.ConflictIn(entry));
        });
    }

    /// <summary>Removes an entry, and purges the topics to which it applied.</summary>
    /// <remarks>If a wider entry has other readers, those topics stay closed until they get an entry again.</remarks>
    /// <param name="pattern">The entry's name or pattern.</param>
    /// <param name="keepMessages">
    /// Purges nothing. If a wider entry would then show the messages to other readers, the entry stays, and admits nobody.
    /// </param>
    public void RemoveTopic(string pattern, bool keepMessages = false)
    {
        if (!keepMessages || FindOrClosed(new(EntryKind.Topic, pattern)) is not DirectoryTopic known || WhyExposed([known]) is not { } why)
        {
            RemoveTopic(pattern, spared: keepMessages ? [pattern] : []);
            KeepRemovedClosed();
            return;
        }

        SetTopic(new DirectoryTopic(pattern, [], []));
        SetConsumers(pattern, ConsumersOf(pattern), []);
        Note($"{why} So the entry stays, and admits nobody. `bft topic edit` opens it, and `bft topic remove` deletes the messages.");
    }

    /// <summary>Deletes all messages of a topic, or of the organisation's topics with a prefix. Their rights stay.</summary>
    public void PurgeTopic(string pattern)
    {
        Refuse(WhyNot(new Removal(EntryKind.Topic, pattern)));
        // A wide prefix must not take the mailboxes, the groups and the encryption keys along.
        bool isOfBuiltIn = BuiltInTopics.Includes(pattern) || BuiltInTopics.OrderedBy(pattern) is not null;
        _purges.Add(new PurgeRequest(
            pattern, topic => isOfBuiltIn || (!BuiltInTopics.Includes(topic.Name) && BuiltInTopics.OrderedBy(topic.Name) is null)));
        NamedPurges.AddRange(pattern.EndsWith('*') ? [] : [new Topic(pattern)]);
        _replay.Add(later => later.PurgeTopic(pattern));
        if (Find(new(EntryKind.Topic, pattern)) is Removal removed)
        {
            Put(removed with { HasPurged = true });
        }
    }

    /// <summary>Adds or replaces a group.</summary>
    public void SetGroup(DirectoryGroup group)
    {
        ArgumentNullException.ThrowIfNull(group);
        DirectoryGroup? before = FindGroup(group.Name);
        DirectoryGroup after = (DirectoryGroup)Resolved(group with { Name = GroupName(group.Name) });
        Put(after);
        FollowGroup(before ?? new DirectoryGroup(group.Name, []), after);
        _replay.Add(later => later.SetGroup(EntryMerge.Of(before, after, later.FindGroup(after.Name), ReplacedLists)));
        Array.ForEach(BuiltInTopics.OfGroup(GroupName(group.Name)), NoteOverruled);
    }

    /// <summary>Removes a group, and purges its progress and its dead letters.</summary>
    public void RemoveGroup(string name)
    {
        DirectoryEntry known = FindOrClosed(new(EntryKind.Group, GroupName(name)))
            ?? throw new DirectoryException($"{Organisation.Name} has no group '{name}' in the directory.");
        RemoveWithTopics(known, BuiltInTopics.OfGroup(known.Name));
        RemoveConsumer(BuiltInTopics.Progress + known.Name);
        _replay.Add(later => later.RemoveAgain(known, () => later.RemoveGroup(known.Name)));
    }

    /// <summary>Adds and replaces entries as a file says. A client with another key is rotated.</summary>
    /// <param name="file">The entries.</param>
    /// <param name="prune">Also removes the clients, topics and groups that the file lacks.</param>
    public void Apply(DirectoryFile file, bool prune = false)
    {
        ArgumentNullException.ThrowIfNull(file);
        Refuse((file.Organisation ?? Organisation.Name) == Organisation.Name ? null
            : $"The file describes {file.Organisation}, but this key is an admin of {Organisation.Name}.");
        ReplacedLists = EntryLists.Writers | EntryLists.Readers;
        HashSet<EntryId> listed =
            [.. file.Entries.Select(
                entry => entry is DirectoryGroup ? entry.Id with { Name = GroupName(entry.Name) } : entry.Id)];
        DirectoryEntry[] unlisted = prune ? [.. Entries.Where(entry => !listed.Contains(entry.Id))] : [];
        Each<DirectoryClient>(unlisted, client => RemoveClient(client.Name));
        Each<DirectoryGroup>(unlisted, group => RemoveGroup(group.Name));
        // A topic to which a new entry applies has been moved under it, and keeps its messages.
        string[] added =
            [.. file.Entries.OfType<DirectoryTopic>().Where(topic => Before(topic.Id) is not DirectoryTopic)
                .Select(topic => topic.Name)];
        Each<DirectoryTopic>(unlisted, topic => RemoveTopic(topic.Name, added));
        DirectoryTopic[] moved = [.. unlisted.OfType<DirectoryTopic>().Where(topic => !_closed.Contains(topic.Id))];
        if (prune)
        {
            PurgeLeftMail();
        }

        Each<RetiredKey>(file.Entries, SetRetired);
        Each<DirectoryClient>(file.Entries, client => SetClient(client));
        Each<DirectoryTopic>(file.Entries, SetTopic);
        Each<DirectoryGroup>(file.Entries, SetGroup);
        Each<DirectoryTopic>(file.Entries, topic => KeepUntilDone(topic.Name, file.Consumers.GetValueOrDefault(topic.Name, [])));
        Each<TopicOrder>(file.Orders, ContinueOrder);
        foreach ((string owner, bool isAccepted) in file.OrdersFor)
        {
            Decide(owner, isAccepted);
        }

        KeepRemovedClosed();
        if (moved is not [] && WhyExposed(moved) is { } exposed)
        {
            Refuse($"{exposed} Keep the entry in the file. To open its messages, give it those readers first.");
        }

        foreach (RetiredKey retired in file.Entries.OfType<RetiredKey>().Where(retired => Before(retired.Id) is null))
        {
            NoteRetiredOrderer(retired, "The file retires it. To keep it, move its line from retiredKeys to clients.");
        }

        static void Each<T>(IEnumerable<DirectoryEntry> entries, Action<T> change) =>
            entries.OfType<T>().ToList().ForEach(change);
    }

    /// <summary>B8: repeats what a restore has lost, as far as that deletes nothing, and then ends the organisation's wait.</summary>
    /// <param name="earlier">The copies of the directory from before the restore, the newest first.</param>
    internal void Confirm(IReadOnlyList<ClusterDirectory> earlier)
    {
        if (!Cluster.Rules.IsWaiting(Organisation.Name))
        {
            return;
        }

        // Another command may repeat some of it meanwhile, so a rebase compares the copies again.
        int replayed = _replay.Count;
        LostChanges.Repeat(this, earlier);
        Confirmed = new DirectoryRecord(new Confirmation(Organisation.Name), (ulong)Cluster.Committee.Restores.Count);
        _replay.RemoveRange(replayed, _replay.Count - replayed);
        _replay.Add(later => later.Confirm(earlier));
    }

    /// <summary>
    /// Signs everything again that another admin has signed, so that it stays when that admin's key is removed.
    /// </summary>
    public void Adopt()
    {
        AdoptedPurges = [.. _before.Records.Values.Where(one => one.Admin != Admin && one.Record.Entry is TopicPurge)
            .Where(one => !Cluster.Directory.Promises.Made.ContainsKey(new Topic(one.Record.Entry.Name)))
            .Select(one => one.Record)];
        foreach ((EntryId id, SignedRecord signed) in _before.Records.Where(
            pair => pair.Value.Admin != Admin && pair.Value.Record.Entry is not CounterEntry))
        {
            _changes.TryAdd(id, signed.Record.Entry);
        }

        _replay.Add(later => later.Adopt());
    }

    /// <summary>Returns the settings as they will be once the changes are in force, and these entries are gone.</summary>
    internal ClusterFile Preview(params IEnumerable<DirectoryEntry> without)
    {
        IEnumerable<DirectoryRecord> changes = Changes.Select(entry => new DirectoryRecord(entry, _before.Version + 1))
            .Concat(without.Select(entry => new DirectoryRecord(new Removal(entry.Id.Kind, entry.Name), _before.Version + 1)));
        IEnumerable<SignedRecord> records = _before.Records.Values.Concat(changes.Select(record => new SignedRecord(record, Admin)));
        return Cluster.With(Cluster.Directory.With(Organisation, new OrganisationEntries(Organisation, records)));
    }

    /// <summary>B8: repeats a lost change. The restore may be meant to undo a deletion, so a topic or group is only closed.</summary>
    internal void Repeat(DirectoryEntry lost)
    {
        switch (lost)
        {
            case Removal { StaysClosed: true } when FindTopic(lost.Name) is null:
                Put(new DirectoryTopic(lost.Name, [], []));
                break;
            case Removal { Kind: EntryKind.Topic }:
                RemoveTopic(lost.Name, keepMessages: true);
                break;
            case Removal { Kind: EntryKind.Group }:
                Put(new DirectoryGroup(lost.Name, []));
                break;
            case TopicOrder order when FindTopic(order.Name) is not null && !Cluster.Directory.IsSecond(order):
                ReplacesOrders = true;
                ContinueOrder(order);
                break;
            case not (CounterEntry or TopicOrder or Removal { Kind: EntryKind.Order }):
                Put(lost);
                break;
            default:
                break;
        }
    }

    /// <summary>D2: returns a sentence if an entry's topics have other readers in settings that lack it, or else null.</summary>
    private static string? WhyExposed(DirectoryTopic entry, ClusterFile after)
    {
        // D5: an entry of cluster.yaml has applied all along.
        return after.RulesOf(new Topic(entry.Name)) is { Entry: { } wider, Source: var source } && (source != PolicySource.File || wider.Name == "*")
            && string.Join(", ", DirectoryNames.Beyond(wider.Readers, entry.Readers)) is { Length: > 0 } others
                ? $"The messages of '{entry.Name}' would fall under the entry '{wider.Name}', which lets {others} read them."
                : null;
    }

    private string? WhyExposed(DirectoryTopic[] entries)
    {
        ClusterFile after = Preview(without: entries);
        return entries.Select(entry => WhyExposed(entry, after)).FirstOrDefault(why => why is not null);
    }

    /// <summary>D2: the publishers of a removed topic go on, and do not know that others could now read what they send.</summary>
    private void KeepRemovedClosed()
    {
        _replay.Add(later => later.KeepRemovedClosed());
        ClusterFile? after = null;
        foreach (Removal removal in Changes.OfType<Removal>().Where(one => one.HasPurged && _closed.Contains(one.Id)).ToArray())
        {
            DirectoryTopic known = Before(removal.Id) as DirectoryTopic ?? DirectoryTopic.Closed(removal.Name);
            if (!removal.StaysClosed && WhyExposed(known, after ??= Preview()) is { } why)
            {
                Put(removal with { StaysClosed = true });
                Note($"{why} So nobody can publish there until `bft topic add` gives it an entry again.");
            }
        }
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
