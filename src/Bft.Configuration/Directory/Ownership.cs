using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>D2, D3: what the <c>organisations</c> of a cluster.yaml allow each of them.</summary>
internal sealed class Ownership
{
    /// <summary>An admin's rate limit, which bounds how often the directory changes.</summary>
    private const int ChangesPerSecond = 50;

    private readonly Dictionary<string, Organisation> _named;
    private readonly Dictionary<PublicKey, ClientEntry> _admins = [];
    private readonly Dictionary<PublicKey, ClientEntry> _orderers = [];

    public Ownership(IReadOnlyList<Organisation> organisations)
    {
        (Organisations, Bytes) = (organisations, DirectoryCodec.Encode(organisations));
        _named = organisations.ToDictionary(one => one.Name, StringComparer.Ordinal);
        foreach (Organisation one in organisations)
        {
            foreach ((PublicKey key, string name) in one.Admins.Zip(one.AdminNames))
            {
                _admins[key] = new ClientEntry(name, key) { Organisation = one.Name, MessagesPerSecond = ChangesPerSecond };
            }

            if (one.Orderer is { } orderer)
            {
                _orderers[orderer] = new ClientEntry(one.OrdererName, orderer) { Organisation = one.Name };
            }
        }
    }

    public static Ownership None { get; } = new([]);

    public IReadOnlyList<Organisation> Organisations { get; }

    public byte[] Bytes { get; }

    public IReadOnlyDictionary<PublicKey, ClientEntry> Admins => _admins;

    /// <summary>The admins and the orderers, which are clients without an entry in the directory.</summary>
    public IEnumerable<ClientEntry> Clients => _admins.Values.Concat(_orderers.Values);

    public ClientEntry? ClientOf(PublicKey key) => _admins.GetValueOrDefault(key) ?? OrdererOf(key);

    public ClientEntry? OrdererOf(PublicKey key) => _orderers.GetValueOrDefault(key);

    public PublicKey? OrdererNamed(string name) =>
        _orderers.Count > 0 && Named(DirectoryNames.OrganisationOf(name)) is { } home && home.OrdererName == name ? home.Orderer : null;

    public bool IsSame(Ownership other) => this == other || Bytes.AsSpan().SequenceEqual(other.Bytes);

    public Organisation? Named(string? name) => name is null ? null : _named.GetValueOrDefault(name);

    public Organisation? ManagedBy(PublicKey admin) => Named(_admins.GetValueOrDefault(admin)?.Organisation);

    /// <summary>The topics of a mailbox or group belong to the organisation in their name, whatever the patterns say.</summary>
    public Organisation? OwnerOf(string topic) =>
        BuiltInTopics.OrderedBy(topic) is { } ordered ? OwnerOf(ordered)
        : topic == ClusterDirectory.Topic.Name || (topic == BuiltInTopics.Keys.Name && Organisations.Count > 1) ? null
        : (BuiltInTopics.Split(topic) is var (_, name) ? Named(DirectoryNames.OrganisationOf(name)) : null)
            ?? Organisations.FirstOrDefault(one => one.Covers(topic));

    /// <summary>Returns a sentence that says why an entry does not count for an organisation, or null if it does.</summary>
    public string? WhyNot(Organisation organisation, DirectoryEntry entry) => WhyMalformed(entry) ?? entry.Id.Kind switch
    {
#if PLANTED
        _ when Planted.Is("directory-ignores-ownership") => null,
#endif
        EntryKind.Client or EntryKind.RetiredKey or EntryKind.Acceptance =>
            DirectoryNames.OrganisationOf(entry.Name) == organisation.Name ? null
            : $"The name '{entry.Name}' does not belong to {organisation.Name}.",
        EntryKind.Confirmation => entry.Name == organisation.Name ? null : $"Only an admin of {entry.Name} can confirm its directory.",
        EntryKind.Group => BuiltInTopics.OfGroup(entry.Name).All(topic => OwnerOf(topic) == organisation) ? null
            : $"The group '{entry.Name}' does not belong to {organisation.Name}.",
        EntryKind.Topic or EntryKind.Consumers or EntryKind.Subjects when entry.Name.EndsWith('*') =>
            organisation.Covers(entry.Name) ? null : NotOwned(organisation, entry),
        EntryKind.Topic or EntryKind.Purge or EntryKind.Closing or EntryKind.Promise or EntryKind.Consumers or _ =>
            OwnerOf(entry.Name) == organisation ? null : NotOwned(organisation, entry),
    };

    public bool Allows(PublicKey admin, IEnumerable<DirectoryRecord> records) =>
        ManagedBy(admin) is { } managed && records.All(record => WhyNot(managed, record.Entry) is null);

    public static string? WhyNoOrder(string topic) =>
        topic.EndsWith('*') || BuiltInTopics.Includes(topic) || topic.StartsWith("$bft/", StringComparison.Ordinal)
            ? $"'{topic}' cannot be ordered. Name a single topic that is not built in."
        : Topic.WhyIllegal(BuiltInTopics.Order + topic) is not null
            ? $"The name of an ordered topic can have at most {Topic.LengthMax - BuiltInTopics.Order.Length} bytes."
        : null;

    private static string NotOwned(Organisation organisation, DirectoryEntry entry) =>
        entry.Name == ClusterDirectory.Topic.Name
            ? $"The topic '{entry.Name}' holds the directory, and belongs to no organisation."
        : $"The topic '{entry.Name}' does not belong to {organisation.Name}, which owns "
            + $"{string.Join(", ", organisation.Topics.DefaultIfEmpty("no topics"))}.";

    private static string? WhyMalformed(DirectoryEntry entry) => entry switch
    {
        { Id.Kind: EntryKind.Client or EntryKind.RetiredKey } when DirectoryNames.WhyNoClient(entry.Name) is { } problem => problem,
        { Id.Kind: EntryKind.Topic or EntryKind.Consumers or EntryKind.Subjects } when !TopicPatterns.IsValid(entry.Name) =>
            $"'{entry.Name}' is neither a topic name nor a prefix followed by *.",
        { Id.Kind: EntryKind.Group } when entry.Name.Split('@', 2).Any(part => !DirectoryNames.IsPart(part)) =>
            $"'{entry.Name}' cannot be the name of a group. {DirectoryNames.PartAdvice}",
        TopicPromise when entry.Name.EndsWith('*') || BuiltInTopics.Includes(entry.Name) =>
            $"'{entry.Name}' cannot be append-only. Name a single topic that is not built in.",
        OwnerAcceptance when entry.Name.Split('@', 2).Any(part => !DirectoryNames.IsPart(part)) =>
            $"'{entry.Name}' does not name two organisations.",
        TopicOrder order => order.Genesis.Topic.Name == order.Name ? WhyNoOrder(order.Name) : "The order is that of another topic.",
        DirectoryTopic when BuiltInTopics.OrderedBy(entry.Name) is not null =>
            $"'{entry.Name}' takes its rights and retention from the topic that it orders.",
        TopicConsumers when BuiltInTopics.Includes(entry.Name) => $"'{entry.Name}' is built in, so it cannot name consumers.",
        DirectoryClient { Weight: < 1 or > ClientEntry.WeightMax } =>
            $"A client's weight must be from 1 to {ClientEntry.WeightMax}.",
        DirectoryClient { MessagesPerSecond: < 1 } or DirectoryClient { BytesPerSecond: < 1 } =>
            "A client's rates must be at least 1.",
        DirectoryTopic { RetainBytes: < 1 } or DirectoryTopic { RetainAge.TotalDays: <= 0 or > 36_500 }
            or DirectoryTopic { RetainHistoryAge.TotalDays: <= 0 or > 36_500 } =>
            $"The retention of '{entry.Name}' must be above 0, and at most 100 years.",
        DirectoryTopic topic when topic.RetainHistoryAge < topic.RetainAge =>
            $"The topic '{entry.Name}' must keep its history at least as long as its messages.",
        DirectoryTopic { RetainHistoryAge: not null, RetainAge: null, RetainBytes: null } =>
            $"The topic '{entry.Name}' keeps all its messages, so it cannot limit their history.",
        _ => null,
    };
}
