using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Configuration;

/// <summary>Something that an organisation's admin has put into the directory.</summary>
public abstract record DirectoryEntry
{
    private protected DirectoryEntry(string name) => Name = name;

    /// <summary>The full name of the client or group, or the topic's name or pattern.</summary>
    public string Name { get; init; }

    internal abstract EntryId Id { get; }

    /// <summary>X1, A1: what cannot be undone counts only with the signatures of a quorum.</summary>
    internal bool NeedsConsent => this is TopicPurge or TopicPromise;

    /// <summary>Says in a few words what the entry does.</summary>
    public abstract string Describe();

    private protected static string Clauses(string fields) => fields.Replace(',', ';').Replace(":", "", StringComparison.Ordinal);

    private protected static string List(IReadOnlyList<string> names) => names.Count == 0 ? "nobody" : string.Join(", ", names);
}

/// <summary>A client of an organisation.</summary>
/// <param name="Name">The full name, such as <c>alice@acme</c>.</param>
/// <param name="Key">The client's present key.</param>
/// <param name="Proof">That key's signature over the name, so that nobody else can claim the key.</param>
public sealed record DirectoryClient(string Name, PublicKey Key, Signature Proof) : DirectoryEntry(Name)
{
    /// <summary>The client's part of its organisation's share, from 1 (the default) to 1,000.</summary>
    public int Weight { get; init; } = 1;

    /// <inheritdoc cref="ClientEntry.MessagesPerSecond"/>
    public long? MessagesPerSecond { get; init; }

    /// <inheritdoc cref="ClientEntry.BytesPerSecond"/>
    public long? BytesPerSecond { get; init; }

    internal override EntryId Id => new(EntryKind.Client, Name);

    /// <summary>Makes the entry that a client hands to its admin. A key may sign for only one name in a cluster.</summary>
    /// <param name="name">The full name, such as <c>alice@acme</c>.</param>
    /// <param name="key">The client's key.</param>
    /// <param name="cluster">The cluster in which the entry is valid, or null for any.</param>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    public static DirectoryClient Sign(string name, ISigner key, ClusterId? cluster)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentNullException.ThrowIfNull(key);
        return DirectoryNames.WhyNoClient(name) is { } problem
            ? throw new ArgumentException(problem, nameof(name))
            : new DirectoryClient(name, key.PublicKey, key.Sign(NameProof.Statement(cluster ?? default, name)));
    }

    /// <inheritdoc/>
    public override string Describe() =>
        $"Set the client {Name}: key {Key.ToString()[..8]}{Clauses(DirectoryFileWriter.RatesOf(this))}";
}

/// <summary>The rights and retention of an organisation's topic, or of all its topics with a prefix.</summary>
/// <param name="Name">A topic name, or a prefix followed by <c>*</c>.</param>
/// <param name="Publishers">The clients that may publish. <c>*@acme</c> means all of one organisation, and <c>*</c> all.</param>
/// <param name="Readers">The clients that may read.</param>
public sealed record DirectoryTopic(string Name, IReadOnlyList<string> Publishers, IReadOnlyList<string> Readers)
    : DirectoryEntry(Name)
{
    /// <inheritdoc cref="TopicPolicy.RetainBytes"/>
    public long? RetainBytes { get; init; }

    /// <inheritdoc cref="TopicPolicy.RetainAge"/>
    public TimeSpan? RetainAge { get; init; }

    /// <inheritdoc cref="TopicPolicy.RetainHistoryAge"/>
    public TimeSpan? RetainHistoryAge { get; init; }

    /// <summary>D2: whether it only stands in for a record that does not count, or for a removal.</summary>
    internal bool IsClosed { get; private init; }

    internal override EntryId Id => new(EntryKind.Topic, Name);

    /// <summary>Returns the entry with other rights. All else stays, so that an edit drops no setting.</summary>
    internal DirectoryTopic WithRights(IReadOnlyList<string> publishers, IReadOnlyList<string> readers) =>
        this with { Publishers = publishers, Readers = readers, IsClosed = false };

    internal DirectoryTopic WithoutRetention() => this with { RetainBytes = null, RetainAge = null, RetainHistoryAge = null };

    /// <summary>D2: returns an entry that admits nobody and keeps everything.</summary>
    internal static DirectoryTopic Closed(string name) => new(name, [], []) { IsClosed = true };

    /// <inheritdoc/>
    public override string Describe() =>
        $"Set the topic {Name}: publish {List(Publishers)}; read {List(Readers)}{Clauses(DirectoryFileWriter.RetentionOf(this))}";
}

/// <summary>A consumer group, which gets a topic for its progress and one for its dead letters.</summary>
/// <param name="Name">The group's name.</param>
/// <param name="Members">The clients that may work in it.</param>
public sealed record DirectoryGroup(string Name, IReadOnlyList<string> Members) : DirectoryEntry(Name)
{
    /// <summary>Who may read the group's progress, besides its members and the organisation's own clients.</summary>
    public IReadOnlyList<string> Readers { get; init; } = [];

    internal override EntryId Id => new(EntryKind.Group, Name);

    /// <inheritdoc/>
    public override string Describe() =>
        $"Set the group {Name}: members {List(Members)}{(Readers.Count == 0 ? "" : $"; read {List(Readers)}")}";
}

/// <summary>U1: the consumers for which the topics of the entry with the same name keep their messages.</summary>
/// <param name="Name">The name of a <see cref="DirectoryTopic"/>.</param>
/// <param name="Consumers">Each is a client's name, or <c>group/</c> and a group's name. An empty list ends the hold.</param>
internal sealed record TopicConsumers(string Name, IReadOnlyList<string> Consumers) : DirectoryEntry(Name)
{
    public const int CountMax = 16;

    internal override EntryId Id => new(EntryKind.Consumers, Name);

    public static bool IsGroup(string consumer) => consumer.StartsWith(BuiltInTopics.Progress, StringComparison.Ordinal);

    public override string Describe() =>
        Consumers is [] ? $"Keep the messages of {Name} for no consumer" : $"Keep the messages of {Name} for {List(Consumers)}";
}

/// <summary>O1: gives the topic of the entry with the same name an order.</summary>
/// <param name="Name">The name of a <see cref="DirectoryTopic"/>.</param>
/// <param name="Genesis">The order.</param>
/// <param name="Wanted">The charter that the owner asks for. The orderers decide when it applies (O9).</param>
/// <param name="Former">The other keys of earlier charters, which keep their rights until they have handed over.</param>
internal sealed record TopicOrder(string Name, OrderGenesis Genesis, Charter Wanted, IReadOnlyList<PublicKey> Former) : DirectoryEntry(Name)
{
    public const int FormerMax = 2 * Charter.OrderersMax;

    public IEnumerable<PublicKey> Keys => Wanted.Orderers.Concat(Former);

    public Digest OrderId => Genesis.Id;

    internal override EntryId Id => new(EntryKind.Order, Name);

    public IReadOnlyList<PublicKey> Orderers => Wanted.Orderers;

    /// <summary>A new order and a replacement raise the serial, and a finish drops former orderers. It trusts the admins' clocks.</summary>
    public bool IsLaterThan(TopicOrder other) =>
        Wanted.Serial == other.Wanted.Serial ? Former.Count < other.Former.Count : Wanted.Serial > other.Wanted.Serial;

    public override string Describe() => Describe(_ => null);

    public string Describe(Func<PublicKey, string?> nameOf)
    {
        string former = Former is [] ? "" : $"; former orderers {NamesOf(Former)}";
        return $"Set the order {Genesis.Id.ToString()[..8]} of {Name}: orderers {NamesOf(Orderers)}{former}";

        string NamesOf(IEnumerable<PublicKey> keys) => List([.. keys.Select(key => nameOf(key) ?? key.ToString()[..8])]);
    }
}

/// <summary>D4: a key that a client has had. It never counts again, and its messages keep the name.</summary>
internal sealed record RetiredKey(string Name, PublicKey Key, Signature Proof) : DirectoryEntry(Name)
{
    internal override EntryId Id => new(EntryKind.RetiredKey, Name, Key);

    public override string Describe() => $"Retire the key {Key.ToString()[..8]} of {Name}";
}

/// <summary>An entry whose record's version is a counter. For X1, that is the highest incarnation counter that it covers.</summary>
internal abstract record CounterEntry(string Name) : DirectoryEntry(Name);

/// <summary>Ends the acks in the streams that a purge is about to delete.</summary>
internal sealed record TopicClosing(string Name) : CounterEntry(Name)
{
    internal override EntryId Id => new(EntryKind.Closing, Name);

    public override string Describe() => $"Close the present streams of {Name}";
}

/// <summary>Deletes the streams.</summary>
internal sealed record TopicPurge(string Name) : CounterEntry(Name)
{
    internal override EntryId Id => new(EntryKind.Purge, Name);

    public override string Describe() => $"Purge the topic {Name}";
}

/// <summary>A1: makes a topic append-only. Its record's version is the promise's counter.</summary>
internal sealed record TopicPromise(string Name, AppendOnlyPromise Promise) : CounterEntry(Name)
{
    /// <summary>O1: the promise for an order's records names that order.</summary>
    public Digest Order { get; init; }

    public DirectoryRecord Record => new(this, Promise.FirstCounter);

    internal override EntryId Id => new(EntryKind.Promise, Name);

    public static string TermOf(AppendOnlyPromise promise) =>
        promise.Age is null ? "for ever" : $"for {ClusterFileWriter.Duration(promise.Age)} after each message";

    public override string Describe() => $"{(Promise.IsConfirmed ? "Confirm" : "Promise")} that {Name} is append-only {TermOf(Promise)}";
}

/// <summary>B8: ends the wait of the organisation with this name. Its record's version is the number of restores.</summary>
internal sealed record Confirmation(string Name) : CounterEntry(Name)
{
    internal override EntryId Id => new(EntryKind.Confirmation, Name);

    public override string Describe() => $"Confirm the restored directory of {Name}";
}

internal sealed record Removal(EntryKind Kind, string Name) : DirectoryEntry(Name)
{
    /// <summary>Whether the messages of a removed topic were purged with it.</summary>
    public bool HasPurged { get; init; }

    /// <summary>D2: whether no wider entry takes the place of such a topic's, because that has other readers.</summary>
    public bool StaysClosed { get; init; }

    internal override EntryId Id => new(Kind, Name);

    public override string Describe() =>
        Kind == EntryKind.Order ? $"End the order of {Name}"
        : $"Remove the {Kind.ToString().ToLowerInvariant()} {Name}{(StaysClosed ? ", and keep it closed" : "")}";
}
