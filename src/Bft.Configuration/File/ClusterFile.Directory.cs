using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

// How the entries of cluster.yaml and those of the directory are combined. Rule D5.
public sealed partial class ClusterFile
{
    private const int CachedPolicies = 256;

    /// <summary>Each publish asks for its policy. A topic has one place here, so clients cannot make the cache grow.</summary>
    private CachedPolicy?[]? _policies;

    /// <summary>The directory as far as it is known. A file that has just been loaded knows only its organisations.</summary>
    public ClusterDirectory Directory { get; private set; } = new(Ownership.None);

    /// <summary>The clients of cluster.yaml, the admins, and the clients of the directory.</summary>
    public IEnumerable<ClientEntry> AllClients => Clients.Concat(Directory.Ownership.Admins.Values).Select(client => client.Key)
        .Concat(Directory.Clients.Select(client => client.Key)).Distinct().Select(ClientOf).OfType<ClientEntry>();

    /// <summary>The <c>organisations</c> of the file itself. Those of <see cref="Directory"/> may be older or newer.</summary>
    internal Ownership Ownership { get; private set; } = Ownership.None;

    /// <summary>The names under <c>blocked</c>.</summary>
    internal IReadOnlyList<string> Blocked { get; init; } = [];

    /// <summary>Returns the name of the client that has or had this key, or null if there is none.</summary>
    public string? NameOf(PublicKey key) => ClientOf(key)?.Name
        ?? (Directory.ClaimOf(key)?.Name is { } former && !_names.ContainsKey(former) ? former : null);

    /// <summary>Returns a key's name, or else its first digits.</summary>
    internal string LabelOf(PublicKey key) => NameOf(key) ?? key.ToString()[..8];

    /// <summary>Returns the client with a name, or null if there is none.</summary>
    /// <param name="name">A name from cluster.yaml, a full name, or a short name within the asker's organisation.</param>
    /// <param name="asker">The key of the client that asks.</param>
    public ClientEntry? ClientNamed(string name, PublicKey asker) =>
        ClientWithName(name) ?? (HomeOf(asker) is { } home ? ClientWithName(DirectoryNames.FullOf(name, home)) : null);

    /// <summary>Returns the full name of a group in the asker's organisation. Any other name is returned as it is.</summary>
    public string GroupNamed(string name, PublicKey asker) =>
        HomeOf(asker) is { } home && Directory.GroupOf($"{name}@{home}") is { } group ? group.Name : name;

    /// <summary>Returns the promise of an append-only topic, or null for any other topic.</summary>
    public AppendOnlyPromise? PromiseOf(Topic topic) =>
        EnforcedPromiseOf(topic) is null ? null : Directory.Promises.Confirmed.GetValueOrDefault(topic);

    /// <summary>Returns the id of a topic's order, or null if the topic is not ordered.</summary>
    public Digest? OrderOf(Topic topic) => Directory.OrderOf(topic.Name)?.OrderId;

    /// <summary>X1, B2: returns the lowest counter of a topic that neither a closing nor a restore has closed.</summary>
    internal ulong FirstOpenCounter(Topic topic) =>
        Math.Max(Committee.EraStart, Directory.ClosedUpTo(topic) is > 0 and var closed ? closed + 1 : 0);

    /// <summary>A1: returns a promise even before its confirmation.</summary>
    internal AppendOnlyPromise? EnforcedPromiseOf(Topic topic) =>
        Directory.Promises.Made.TryGetValue(topic, out AppendOnlyPromise? promise) && !Overrules(topic, promise) ? promise : null;

    /// <summary>Returns a sentence that says why these settings allow an owner no promise, or null if they do.</summary>
    internal string? WhyNoPromise(Organisation owner, TopicPromise wanted) =>
        Overrules(new Topic(wanted.Name), wanted.Promise) ? $"cluster.yaml gives '{wanted.Name}' a shorter retention, so it cannot be append-only."
        : Directory.Promises.HasOtherOrderThan(wanted) ? $"The records '{wanted.Name}' are promised to another order."
        : Directory.Organisations.Count > 1 && owner.RetainBytes is null
            ? $"Nobody can free what an append-only topic holds, so the operators must first give the organisation '{owner.Name}' a "
                + "retainBytes. They add one, such as `retainBytes: 10GB`, to its entry under 'organisations' in every cluster.yaml, and reload."
        : null;

    internal ClusterFile With(ClusterDirectory directory)
    {
        ClusterFile later = (ClusterFile)MemberwiseClone();
        (later.Directory, later._policies) = (directory, null);
        return later;
    }

    internal ClusterFile WithOrganisations(IReadOnlyList<Organisation> organisations)
    {
        ClusterFile later = With(new ClusterDirectory(new Ownership(organisations)));
        later.Ownership = later.Directory.Ownership;
        return later;
    }

    internal ClientEntry? ClientWithName(string name) =>
        _names.GetValueOrDefault(name)
            ?? (Directory.KeyOf(name) is { } key && ClientOf(key) is { } client && client.Name == name ? client : null);

    /// <summary>B8: tells whether an organisation has yet to confirm its directory after a restore.</summary>
    internal bool IsWaiting(string organisation) =>
#if PLANTED
        !Planted.Is("restored-directory-counts-at-once") &&
#endif
        Directory.ConfirmedBy(organisation) < (ulong)Committee.EraToConfirm;

    /// <summary>B8: returns the organisation for which a key waits, in all topics or in this one. Otherwise null.</summary>
    internal string? WaitedFor(PublicKey key, Topic? topic = null)
    {
        if (Committee.EraToConfirm == 0 || ClientOf(key) is not { } client)
        {
            return null;
        }

        // A lost entry may have hidden from one client of cluster.yaml what another publishes.
        if ((client.Organisation ?? (Clients.Count > 1 ? HomeOf(key) : null)) is not { } own)
        {
            return null;
        }

        if (IsWaiting(own) && Directory.ManagedBy(key) is null)
        {
            return own;
        }

        return topic is { } used && WaitingOwnerOf(used) is { } owner && owner != own ? owner : null;
    }

    /// <summary>B8: returns the owner of a topic if its restored entries may be out of date there. Otherwise null.</summary>
    internal string? WaitingOwnerOf(Topic topic) =>
        Committee.EraToConfirm > 0 && Directory.OwnerOf(topic) is { } owner && IsWaiting(owner.Name)
        && ListedFor(topic) is not { Pattern: not "*" }
            ? owner.Name
            : null;

    /// <summary>An admin sees the figures of its organisation's topics, even where it may not read the messages.</summary>
    internal bool MayList(Topic topic, PublicKey key) =>
        MayRead(topic, key) || (Directory.ManagedBy(key) is { } managed && Directory.OwnerOf(topic) == managed);

    /// <summary>D8: returns the organisation that a stream counts for, or null if its key is not known yet.</summary>
    /// <remarks>The clients of cluster.yaml count as the topic's owner's.</remarks>
    internal string? SenderOf(StreamHeader stream) => Directory.OrganisationOf(stream.Publisher)
        ?? (Directory.Organisations.Count == 1 || NameOf(stream.Publisher) is not null ? Directory.OwnerOf(stream.Topic)?.Name : null);

    /// <summary>O11: tells whether an orderer works for an owner. Returns null if its organisation has not decided.</summary>
    internal bool? OrdersFor(PublicKey orderer, string owner)
    {
        if (Directory.OrganisationOf(orderer) is not { } home)
        {
            // A client of cluster.yaml costs no organisation anything, and has no admin to ask.
            return Directory.Organisations.Count == 1 || Clients.Any(client => client.Key == orderer) ? true : null;
        }

        if (home == owner)
        {
            return true;
        }

        // D2: a former admin's acceptance grants nothing, but its refusal stays.
        EntryId id = new(EntryKind.Acceptance, OwnerAcceptance.NameOf(owner, home));
        return Directory.ClosedAs(id) is OwnerAcceptance { IsAccepted: false }
            ? false
            : (Directory.EntriesOf(home)?.Find(id.Kind, id.Name) as OwnerAcceptance)?.IsAccepted;
    }

    /// <summary>U2: tells whether a key may say how far a consumer is done.</summary>
    internal bool ActsFor(string consumer, PublicKey key) => ClientsOf(consumer) is { } names && new ClientSet(this, names).Contains(key);

    /// <summary>Returns sentences with the command that helps, if retention can delete what a consumer needs.</summary>
    internal string? WhyAtRisk(Topic topic, string consumer, IReadOnlyList<string>? subjects = null)
    {
        // A topic with named consumers deletes what those have finished, even without a limit.
        if (PolicyFor(topic) is not ({ RetainBytes: not null } or { RetainAge: not null } or { UntilDone: [_, ..] })
            || BuiltInTopics.Includes(topic.Name) || PolicyFor(topic)!.UntilDone.Contains(consumer, StringComparer.Ordinal))
        {
            return null;
        }

        return PlainText.Escape(
            $"The retention of '{topic}' can delete messages that {consumer} has not finished. "
            + this.HowToKeepFor(topic, consumer, subjects ?? []));
    }

    internal bool HasConsumer(string consumer) => Topic.WhyIllegal(BuiltInTopics.ParkedOf("", consumer)) is null && ClientsOf(consumer) is not null;

    /// <summary>Returns the entry that applies to a topic, with its lists of names, or null if none does.</summary>
    internal DirectoryTopic? EntryFor(Topic topic, out PolicySource source)
    {
        source = PolicySource.BuiltIn;
        if (Directory.IsUsed && topic == ClusterDirectory.Topic)
        {
            return new DirectoryTopic(topic.Name, [.. NamesOf(Directory.Ownership.Admins.Keys)], [EntryReader.AllClients]);
        }

        DirectoryTopic? listed = ListedFor(topic) is { } policy ? EntryOf(policy) : null;
        if (!Directory.Applies || listed is { Name: not "*" })
        {
            source = PolicySource.File;
            return listed;
        }

        if (BuiltInTopics.OrderedBy(topic.Name) is { } ordered)
        {
            return OrderEntryOf(ordered);
        }

        Organisation? owner = Directory.OwnerOf(topic);
        DirectoryTopic? published = Directory.TopicFor(topic.Name);
        DirectoryTopic? wider = published ?? listed;
        DirectoryTopic? entry = published?.Name == topic.Name ? published : BuiltInFor(topic.Name, owner, wider);
        source = entry is { IsClosed: true } ? PolicySource.Closed
            : !ReferenceEquals(entry, wider) ? PolicySource.BuiltIn
            : published is null ? PolicySource.File
            : PolicySource.Directory;
        return entry;
    }

    internal DirectoryTopic EntryOf(TopicPolicy listed) =>
        new(listed.Pattern, listed.PublisherNames ?? [.. NamesOf(listed.Publishers)],
            listed.ReaderNames ?? [.. NamesOf(listed.Readers)])
        {
            RetainBytes = listed.RetainBytes,
            RetainAge = listed.RetainAge,
            RetainHistoryAge = listed.RetainHistoryAge,
        };

    internal TopicPolicy PolicyOf(DirectoryTopic entry) =>
        new(entry.Name, new ClientSet(this, entry.Publishers), new ClientSet(this, entry.Readers))
        {
            RetainBytes = entry.RetainBytes,
            RetainAge = entry.RetainAge,
            RetainHistoryAge = entry.RetainHistoryAge,
        };

    /// <summary>D5: an operator's own entry wins even over a promise.</summary>
    private bool Overrules(Topic topic, AppendOnlyPromise promise) => ListedFor(topic) is { Pattern: not "*" } listed
        && (listed.RetainBytes is not null || listed.RetainAge < (promise.Age ?? TimeSpan.MaxValue));

    private TopicPolicy? CombinedFor(Topic topic)
    {
        if (EntryFor(topic, out PolicySource source) is not { } entry)
        {
            return null;
        }

        if (source == PolicySource.Directory && Directory.OrderOf(topic.Name) is { } order)
        {
            entry = entry with { Readers = [.. entry.Readers, .. NamesOf(order.Keys)] };
        }

        if (source == PolicySource.Directory && Directory.HasVoidConsumers(entry.Name))
        {
            // U1: the retention was chosen for a topic whose consumers are safe from it.
            return PolicyOf(new DirectoryTopic(entry.Name, entry.Publishers, entry.Readers));
        }

        return PolicyOf(entry) with { UntilDone = ConsumersOf(topic, entry, source) };
    }

    /// <summary>O1: the records have no limit in bytes, so that no orderer can push out those of another.</summary>
    /// <remarks>A publisher may read them too, because it may wait for its message's position.</remarks>
    private DirectoryTopic? OrderEntryOf(string ordered)
    {
        if (Directory.OrderOf(ordered) is not { } order || EntryFor(new Topic(ordered), out _) is not { } entry)
        {
            return null;
        }

        string[] orderers = [.. NamesOf(order.Keys)];
        string[] admins = [.. NamesOf(Directory.Ownership.OwnerOf(ordered)!.Admins)];
        return new DirectoryTopic(BuiltInTopics.Order + ordered, orderers, [.. orderers, .. admins, .. entry.Readers, .. entry.Publishers])
        {
            RetainAge = entry.RetainAge + TimeSpan.FromMinutes(1),
            RetainHistoryAge = entry.RetainAge + TimeSpan.FromMinutes(1),
        };
    }

    /// <summary>U1: a consumer that could lose its own state or its copies could never free its backlog.</summary>
    private IReadOnlyList<string> ConsumersOf(Topic topic, DirectoryTopic entry, PolicySource source)
    {
        OrganisationEntries? entries = Directory.EntriesOf(Directory.OwnerOf(topic)?.Name);
        if (BuiltInTopics.ReaderOf(topic.Name) is { } reader)
        {
            // M1: an entry with the topic's own name only changes the built-in one, and has often copied its age.
            bool isBuiltIn = source == PolicySource.BuiltIn || (source == PolicySource.Directory && entry.Name == topic.Name);
#if PLANTED
            isBuiltIn &= !Planted.Is("unread-mail-ages-out");
#endif

            // A client that is blocked, or whose record does not count, may come back for its mail.
            return isBuiltIn && Topic.WhyIllegal(reader) is null
                && (!TopicConsumers.IsGroup(reader) || EntryFor(new Topic(reader), out _) is not null)
                    ? [reader]
                    : [];
        }

        if (BuiltInTopics.ConsumerOf(topic.Name) is { } own)
        {
            return BuiltInTopics.Split(topic.Name) is (BuiltInTopics.Parked, _) || entries?.NamesConsumer(own) == true ? [own] : [];
        }

        bool isOfEntry = source == PolicySource.Directory && !BuiltInTopics.Includes(topic.Name);
        return isOfEntry && entries?.Find(EntryKind.Consumers, entry.Name) is TopicConsumers held ? held.Consumers : [];
    }

    /// <summary>Returns the list of the clients that act for a consumer, or null if there is no such consumer.</summary>
    private IReadOnlyList<string>? ClientsOf(string consumer)
    {
        if (!TopicConsumers.IsGroup(consumer))
        {
            return ClientWithName(consumer) is null ? null : [consumer];
        }

        return EntryFor(new Topic(consumer), out PolicySource source) is { } state
            && (source != PolicySource.BuiltIn || Directory.GroupOf(consumer[BuiltInTopics.Progress.Length..]) is not null)
                ? state.Publishers
                : null;
    }

    private TopicPolicy? CachedFor(Topic topic)
    {
        ref CachedPolicy? place =
            ref (_policies ??= new CachedPolicy?[CachedPolicies])[topic.GetHashCode() & (CachedPolicies - 1)];
        CachedPolicy? cached = Volatile.Read(ref place);
        if (cached is null || cached.Topic != topic)
        {
            place = cached = new CachedPolicy(topic, Directory.Applies ? CombinedFor(topic) : ListedFor(topic));
        }

        return cached.Policy;
    }

    private DirectoryTopic? BuiltInFor(string topic, Organisation? owner, DirectoryTopic? wider) =>
        BuiltInTopics.Split(topic) switch
        {
            null => topic == BuiltInTopics.Keys.Name ? BuiltInTopics.Keys : wider,
            (BuiltInTopics.Parked, _) => BuiltInTopics.ConsumerOf(topic) is { } consumer && ClientsOf(consumer) is { } names
                ? new DirectoryTopic(topic, names, names)
                : null,
            (var prefix and (BuiltInTopics.Inbox or BuiltInTopics.Reply), var name) when ClientWithName(name) is not null =>
                BuiltInTopics.Mailbox(prefix, name),
            (var prefix and (BuiltInTopics.Gateway or BuiltInTopics.GatewayStatus), var name) when ClientWithName(name) is { } client =>
                BuiltInTopics.OfGateway(prefix, name, client.Organisation is null || owner is null
                    ? wider?.Readers ?? []
                    : [$"*@{owner.Name}", .. NamesOf(owner.Admins)]),
            (var prefix and (BuiltInTopics.Progress or BuiltInTopics.Dead), var name) when Directory.GroupOf(name) is { } group =>
                BuiltInTopics.Group(prefix, group, owner!, NamesOf(owner!.Admins)),

            // What a former client or group has left must not become readable under a wider entry.
            (BuiltInTopics.Progress or BuiltInTopics.Dead, var name) when Directory.ClosedAs(new(EntryKind.Group, name)) is not null =>
                DirectoryTopic.Closed(topic),
            var (_, name) when Directory.Ownership.Named(DirectoryNames.OrganisationOf(name)) is not null => null,
            (var prefix and (BuiltInTopics.Inbox or BuiltInTopics.Reply or BuiltInTopics.Gateway), _)
                when wider?.Name.StartsWith(prefix, StringComparison.Ordinal) != true => null,
            (var prefix and (BuiltInTopics.Progress or BuiltInTopics.Dead), var name) when wider is { Name: "*" } =>
                BuiltInTopics.Make(prefix, name, wider.Publishers, wider.Readers),
            _ => wider,
        };

    private IEnumerable<string> NamesOf(IEnumerable<PublicKey> keys) => keys.Select(key => ClientOf(key)?.Name).OfType<string>();

    /// <summary>Returns the organisation in which a key's short names are meant.</summary>
    internal string? HomeOf(PublicKey key) =>
        ClientOf(key)?.Organisation ?? Directory.ManagedBy(key)?.Name
            ?? (Directory.Organisations is [var only] ? only.Name : null);

    private ClientEntry? UnlistedClientOf(PublicKey key) =>
        Directory.ClientOf(key) is { } client && !_names.ContainsKey(client.Name)
            && !Blocked.Any(name => DirectoryNames.Means(name, client))
            ? client
            : null;

    private sealed record CachedPolicy(Topic Topic, TopicPolicy? Policy);
}

/// <summary>Where the entry comes from that applies to a topic.</summary>
internal enum PolicySource
{
    File,
    Directory,
    BuiltIn,

    /// <summary>D2: the directory's newest record for the topic does not count.</summary>
    Closed,
}
