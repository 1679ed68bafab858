using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>The clients, topics and groups that the organisations' admins have published, at one moment.</summary>
/// <remarks><see cref="ClusterFile"/> answers from them together with the entries of cluster.yaml.</remarks>
public sealed class ClusterDirectory
{
    private readonly Dictionary<string, OrganisationEntries> _entries;

    internal ClusterDirectory(
        Ownership ownership, Dictionary<string, OrganisationEntries>? entries = null, Digest digest = default) =>
        (Ownership, _entries, Digest) = (ownership, entries ?? [], digest);

    /// <summary>The topic that holds the records. Only admins may publish there, and every client may read it.</summary>
    public static Topic Topic { get; } = new("$bft/directory");

    /// <summary>The organisations. A cluster without any has no directory.</summary>
    public IReadOnlyList<Organisation> Organisations => Ownership.Organisations;

    /// <summary>The clients whose keys count, by name.</summary>
    public IEnumerable<DirectoryClient> Clients =>
        All<DirectoryClient>().Where(client => RegistrationOf(client.Key)?.Client is not null);

    /// <summary>The entries for topics, by name.</summary>
    public IEnumerable<DirectoryTopic> Topics => All<DirectoryTopic>();

    /// <summary>The groups, by name.</summary>
    public IEnumerable<DirectoryGroup> Groups => All<DirectoryGroup>();

    internal Ownership Ownership { get; }

    internal Promises Promises { get; init; } = Promises.None;

    internal VoidRecords Void { get; init; } = VoidRecords.None;

    /// <summary>D2: whether it has a say in the policies. Void records have one even if no organisation is left.</summary>
    internal bool Applies => IsUsed || !Void.Newest.IsEmpty;

    /// <summary>The time as of which the export that this was read from is whole, or null if it is partial.</summary>
    internal DateTimeOffset? CompleteAsOf { get; set; }

    /// <summary>O1: the promised orders that a former admin has removed. Their topics can have no others, so a recovery needs them.</summary>
    internal IReadOnlyList<TopicOrder> RemovedOrders { get; set; } = [];

    internal OrderHistory OrderHistory { get; init; } = OrderHistory.None;

    /// <inheritdoc cref="OrganisationEntries.HasHolds"/>
    internal bool HasHolds => _entries.Values.Any(entries => entries.HasHolds);

    internal bool IsUsed => Organisations.Count > 0;

    /// <summary>Two parties with the same digest have read the same batches under the same organisations.</summary>
    internal Digest Digest { get; }

    /// <summary>Returns the organisation that owns a topic, or null if none does.</summary>
    public Organisation? OwnerOf(Topic topic) => Ownership.OwnerOf(topic.Name);

    /// <summary>Returns the organisation of which a key is an admin, or null if it is none.</summary>
    public Organisation? ManagedBy(PublicKey key) => Ownership.ManagedBy(key);

    internal OrganisationEntries? EntriesOf(string? organisation) =>
        organisation is null ? null : _entries.GetValueOrDefault(organisation);

    internal ClusterDirectory With(Organisation organisation, OrganisationEntries entries) =>
        new(Ownership, new(_entries, StringComparer.Ordinal) { [organisation.Name] = entries }) { Promises = Promises, Void = Void };

    internal KeyRegistration? RegistrationOf(PublicKey key)
    {
        KeyRegistration? registration = null;
        foreach (OrganisationEntries entries in _entries.Values)
        {
            registration = entries.RegistrationOf(key)?.Beside(registration) ?? registration;
        }

        return registration;
    }

    /// <inheritdoc cref="OrganisationEntries.HasNamed"/>
    internal bool HasNamed(string organisation, PublicKey key) =>
        EntriesOf(organisation)?.HasNamed(key) == true || Ownership.OrdererOf(key)?.Organisation == organisation;

    /// <summary>D8: returns the organisation that a key is an admin of or has ever had a name in, or null.</summary>
    internal string? OrganisationOf(PublicKey key) =>
        Ownership.ClientOf(key)?.Organisation ?? Organisations.FirstOrDefault(one => HasNamed(one.Name, key))?.Name;

    /// <summary>Returns the digest of the organisation that a key manages, or else that of the whole directory.</summary>
    internal Digest OwnDigestOf(PublicKey admin) => EntriesOf(ManagedBy(admin)?.Name)?.Digest ?? Digest;

    /// <inheritdoc cref="OrganisationEntries.NamesEverGiven"/>
    internal IEnumerable<(PublicKey Key, string Name)> NamesEverGiven() =>
        _entries.Values.SelectMany(entries => entries.NamesEverGiven());

    internal ClientEntry? ClientOf(PublicKey key) =>
        Ownership.ClientOf(key) ?? (RegistrationOf(key)?.Client is not { } client || Ownership.OrdererNamed(client.Name) is not null ? null
        : new ClientEntry(client.Name, key)
        {
            Organisation = DirectoryNames.OrganisationOf(client.Name),
            Weight = client.Weight,
            MessagesPerSecond = client.MessagesPerSecond,
            BytesPerSecond = client.BytesPerSecond,
        });

    internal PublicKey? KeyOf(string name) => DirectoryNames.IsAdmin(name)
        ? Ownership.Admins.Values.FirstOrDefault(admin => admin.Name == name)?.Key
        : Ownership.OrdererNamed(name) ?? (EntriesOf(DirectoryNames.OrganisationOf(name))?.Find(EntryKind.Client, name) as DirectoryClient)?.Key;

    internal DirectoryGroup? GroupOf(string name) =>
        EntriesOf(Ownership.OwnerOf(BuiltInTopics.Progress + name)?.Name)?.Find(EntryKind.Group, name) as DirectoryGroup;

    /// <summary>D2, D3: returns the newest record's entry if that does not count, and so closes its name. Otherwise null.</summary>
    internal DirectoryEntry? ClosedAs(EntryId id)
    {
        OrganisationEntries? entries = EntriesOf(OwnerOf(id));
        if (entries is not null && entries.Records.TryGetValue(id, out SignedRecord present))
        {
            return entries.Excess.Contains(id) ? present.Record.Entry : null;
        }

        return Void.Newest.GetValueOrDefault(id)?.Entry;
    }

    /// <summary>D2: returns the entries of an organisation that wait for a present admin's decision.</summary>
    internal IEnumerable<DirectoryEntry> ClosedIn(string organisation) => Void.Newest.Keys.Where(id => OwnerOf(id) == organisation)
        .Select(ClosedAs).OfType<DirectoryEntry>()
        .Where(entry => entry is not (Removal or CounterEntry or TopicConsumers { Consumers: [] } or OwnerAcceptance))
        .OrderBy(entry => entry.Id.Kind).ThenBy(entry => entry.Name, StringComparer.Ordinal);

    /// <summary>U1: tells whether the record that names an entry's consumers is void.</summary>
    internal bool HasVoidConsumers(string pattern) =>
        !Void.Newest.IsEmpty && ClosedAs(new(EntryKind.Consumers, pattern)) is TopicConsumers { Consumers: [_, ..] };

    /// <summary>D2: tells whether a void record has closed a topic or its list of consumers, so that it keeps everything.</summary>
    /// <remarks>An entry beyond the limit is closed too, but an admin could cause that in order to escape its share.</remarks>
    internal bool IsUndecided(Topic topic)
    {
        if (Void.Newest.IsEmpty)
        {
            return false;
        }

        if (BuiltInTopics.Split(topic.Name) is (BuiltInTopics.Progress or BuiltInTopics.Dead, var group) && IsVoid(new(EntryKind.Group, group)))
        {
            return true;
        }

        // A prefix does not apply to a built-in topic, which anybody may be able to fill.
        return TopicFor(topic.Name) is { } entry && (entry.Name == topic.Name || !BuiltInTopics.Includes(topic.Name))
            && (IsVoid(entry.Id) || HasVoidConsumers(entry.Name));

        bool IsVoid(EntryId id) => Void.Newest.ContainsKey(id) && EntriesOf(OwnerOf(id))?.Records.ContainsKey(id) != true;
    }

    /// <summary>Returns the entry with the topic's name, or else the one with its longest prefix. It may be a closed one.</summary>
    internal DirectoryTopic? TopicFor(string topic)
    {
        OrganisationEntries? entries = EntriesOf(Ownership.OwnerOf(topic)?.Name);
        DirectoryTopic? counting = entries?.TopicFor(topic);
        if (Void.Newest.IsEmpty && entries is not { Excess.Count: > 0 })
        {
            return counting;
        }

        string? closed = TopicPatterns.Matching(topic).TakeWhile(pattern => pattern != counting?.Name)
            .FirstOrDefault(pattern => ClosedAs(new(EntryKind.Topic, pattern)) is not null);
        return closed is null ? counting : DirectoryTopic.Closed(closed);
    }

    /// <summary>B8: returns the number of restores that an organisation has confirmed. That outlives the admin's key.</summary>
    internal ulong ConfirmedBy(string organisation) => HighestVersionOf(new EntryId(EntryKind.Confirmation, organisation), organisation);

    /// <summary>O1: an order counts only beside its topic's own entry, so that <c>topicsMax</c> bounds the orders too.</summary>
    /// <remarks>An append-only topic has only the order that its promise names.</remarks>
    internal TopicOrder? OrderOf(string topic) =>
        EntriesOf(Ownership.OwnerOf(topic)?.Name) is { } entries && entries.Find(EntryKind.Topic, topic) is DirectoryTopic
        && entries.Find(EntryKind.Order, topic) is TopicOrder order
        && (Promises.OrderOf(topic) is { } promised ? promised == order.OrderId : !Promises.Made.ContainsKey(new Topic(topic)))
            ? order
            : null;

    /// <summary>O12: tells whether a record would give its topic another order than the one that it has or had.</summary>
    internal bool IsSecond(TopicOrder order)
    {
        if (OrderHistory.Of(order.Name).All(id => id == order.OrderId) || Promises.OrderOf(order.Name) == order.OrderId)
        {
            return false;
        }

        // An order goes on after its admin's key was replaced.
        TopicOrder? present = OrderOf(order.Name) ?? Void.Newest.GetValueOrDefault(order.Id)?.Entry as TopicOrder;
        return present?.OrderId != order.OrderId;
    }

    internal IEnumerable<TopicOrder> Orders => All<TopicOrder>().Where(order => OrderOf(order.Name) is not null);

    internal SignedRecord? PurgeOf(Topic topic) =>
        EntriesOf(OwnerOf(topic)?.Name) is { } entries
        && entries.Records.TryGetValue(new(EntryKind.Purge, topic.Name), out SignedRecord found) ? found : null;

    /// <summary>X1: returns the counter up to which a topic's streams are closed, or 0. A closing outlives its admin's key.</summary>
    internal ulong ClosedUpTo(Topic topic) => ClosedUpTo(topic.Name);

    /// <inheritdoc cref="ClosedUpTo(Topic)"/>
    internal ulong ClosedUpTo(string topic) => HighestVersionOf(new EntryId(EntryKind.Closing, topic), Ownership.OwnerOf(topic)?.Name);

    internal bool IsClosed(StreamHeader stream) =>
#if PLANTED
        !Planted.Is("closed-stream-acked") &&
#endif
        ClosedUpTo(stream.Topic) is > 0 and var counter && stream.Incarnation.Counter <= counter;

    /// <summary>Tells whether an admin has ever set an entry that covers a topic or pattern.</summary>
    internal bool Mentions(string pattern) => EntriesOf(Ownership.OwnerOf(pattern)?.Name) is { } entries
        && (entries.ClosestTo(pattern) is not null
            || entries.Records.Keys.Any(id => id.Kind == EntryKind.Topic && TopicPatterns.Covers(pattern, id.Name)));

    /// <summary>Tells whether a topic was removed with its messages. It may have a new use under a wider entry.</summary>
    internal bool IsDeleted(Topic topic) =>
        PurgeOf(topic) is not null && EntriesOf(OwnerOf(topic)!.Name)!.ClosestTo(topic.Name)
            is Removal { HasPurged: true } or Removal { Kind: not EntryKind.Topic };

    /// <summary>Adds the problems to an event that only the other records show.</summary>
    internal DirectoryEvent Judge(DirectoryEvent read) =>
        read is not { Problem: null, Entry: { } entry and not Removal } ? read
        : EntriesOf(ManagedBy(read.Signer)?.Name)?.Excess.Contains(entry.Id) == true
            ? read with { Problem = "The organisation has too many entries." }
        : entry is DirectoryClient client && RegistrationOf(client.Key) is { Name: null }
            ? read with { Problem = "The key has signed for several names." }
        : read;

    private ulong HighestVersionOf(EntryId id, string? owner) =>
        Math.Max(Void.VersionOf(id), EntriesOf(owner)?.Records.GetValueOrDefault(id).Record?.Version ?? 0);

    private string? OwnerOf(EntryId id) => id.Kind switch
    {
        EntryKind.Client or EntryKind.Acceptance => DirectoryNames.OrganisationOf(id.Name),
        EntryKind.Group => Ownership.OwnerOf(BuiltInTopics.Progress + id.Name)?.Name,
        _ => Ownership.OwnerOf(id.Name)?.Name,
    };

    private IEnumerable<T> All<T>()
        where T : DirectoryEntry =>
        _entries.Values.SelectMany(entries => entries.Entries).OfType<T>().OrderBy(entry => entry.Name, StringComparer.Ordinal);
}
