using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>D5: what cluster.yaml, the committee and the directory say together. Any thread may ask.</summary>
/// <remarks>It never changes. A reload, a later committee or a later directory makes new rules.</remarks>
internal sealed class ClusterRules
{
    private const int CachedTopics = 256;

    private readonly ClusterFile _file;

    /// <summary>Each publish asks for its topic's rules. A topic has one place here, so clients cannot make the cache grow.</summary>
    private readonly TopicRules?[] _topics = new TopicRules?[CachedTopics];

    public ClusterRules(ClusterFile file, Committee committee, ClusterDirectory directory)
    {
        _file = file;
        Committee = committee;
        Directory = directory;
        Witnesses = new KnownWitnesses(file, committee);
        Clients = new KnownClients(file, directory);
        Entries = new TopicEntries(file, directory, Clients);
        Policies = new TopicPolicies(directory, Clients, Entries);
    }

    public Committee Committee { get; }

    public ClusterDirectory Directory { get; }

    public KnownWitnesses Witnesses { get; }

    public KnownClients Clients { get; }

    public TopicEntries Entries { get; }

    public TopicPolicies Policies { get; }

    /// <summary>Returns the rules of a topic. One without an entry has rules too, which admit nobody.</summary>
    public TopicRules Of(Topic topic)
    {
        ref TopicRules? place = ref _topics[topic.GetHashCode() & (CachedTopics - 1)];
        TopicRules? rules = Volatile.Read(ref place);
        if (rules is null || rules.Topic != topic)
        {
            rules = new TopicRules(this, topic);
            Volatile.Write(ref place, rules);
        }

        return rules;
    }

    /// <summary>B8: returns the organisation for which a key waits, in all topics or in this one. Otherwise null.</summary>
    public string? WaitedFor(PublicKey key, TopicRules? topic = null)
    {
        if (Committee.EraToConfirm == 0 || Clients.ClientOf(key) is not { } client)
        {
            return null;
        }

        // A lost entry may have hidden from one client of cluster.yaml what another publishes.
        if ((client.Organisation ?? (_file.Clients.Count > 1 ? Clients.HomeOf(key) : null)) is not { } own)
        {
            return null;
        }

        if (IsWaiting(own) && Directory.ManagedBy(key) is null)
        {
            return own;
        }

        return topic?.WaitingOwner is { } owner && owner != own ? owner : null;
    }

    /// <summary>B8: tells whether an organisation has yet to confirm its directory after a restore.</summary>
    public bool IsWaiting(string organisation) =>
#if PLANTED
        !Planted.Is("restored-directory-counts-at-once") &&
#endif
        Directory.ConfirmedBy(organisation) < (ulong)Committee.EraToConfirm;

    /// <summary>D8: returns the organisation that a stream counts for, or null if its key is not known yet.</summary>
    /// <remarks>The clients of cluster.yaml count as the topic's owner's.</remarks>
    public string? SenderOf(StreamHeader stream) => Directory.OrganisationOf(stream.Publisher)
        ?? (Directory.Organisations.Count == 1 || Clients.NameOf(stream.Publisher) is not null ? Directory.OwnerOf(stream.Topic)?.Name : null);

    /// <summary>O11: tells whether an orderer works for an owner. Returns null if its organisation has not decided.</summary>
    public bool? OrdersFor(PublicKey orderer, string owner)
    {
        if (Directory.OrganisationOf(orderer) is not { } home)
        {
            // A client of cluster.yaml costs no organisation anything, and has no admin to ask.
            return Directory.Organisations.Count == 1 || _file.Clients.Any(client => client.Key == orderer) ? true : null;
        }

        if (home == owner)
        {
            return true;
        }

        // D2: a former admin's acceptance grants nothing, but its refusal stays.
        EntryId id = new(EntryKind.Acceptance, OwnerAcceptance.NameOf(owner, home));
        if (Directory.ClosedAs(id) is OwnerAcceptance { IsAccepted: false })
        {
            return false;
        }

        // An organisation that names its orderer in cluster.yaml has agreed to the other organisations there.
        return (Directory.EntriesOf(home)?.Find(id.Kind, id.Name) as OwnerAcceptance)?.IsAccepted
            ?? (Directory.Ownership.OrdererOf(orderer) is null ? null : true);
    }

    /// <summary>U2: tells whether a key may say how far a consumer is done.</summary>
    public bool ActsFor(string consumer, PublicKey key) =>
        Entries.ClientsOf(consumer) is { } names && new ClientSet(Clients, names).Contains(key);

    public bool HasConsumer(string consumer) =>
        Topic.WhyIllegal(BuiltInTopics.ParkedOf("", consumer)) is null && Entries.ClientsOf(consumer) is not null;

    /// <summary>Returns a sentence that says why these settings allow an owner no promise, or null if they do.</summary>
    public string? WhyNoPromise(Organisation owner, TopicPromise wanted) =>
        Of(new Topic(wanted.Name)).Overrules(wanted.Promise)
            ? $"cluster.yaml gives '{wanted.Name}' a shorter retention, so it cannot be append-only."
        : Directory.Promises.HasOtherOrderThan(wanted) ? $"The records '{wanted.Name}' are promised to another order."
        : Directory.Organisations.Count > 1 && owner.RetainBytes is null
            ? $"Nobody can free what an append-only topic holds, so the operators must first give the organisation '{owner.Name}' a "
                + "retainBytes. They add one, such as `retainBytes: 10GB`, to its entry under 'organisations' in every cluster.yaml, and reload."
        : null;
}
