using Bft.Crypto;

namespace Bft.Configuration;

/// <summary>An entry under <c>organisations</c> in cluster.yaml: who manages which topics, and within which limits.</summary>
/// <param name="Name">The part of its clients' names after the <c>@</c>.</param>
/// <param name="Admins">The keys whose records count.</param>
/// <param name="Topics">The topic names and prefixes that it owns.</param>
public sealed record Organisation(string Name, IReadOnlyList<PublicKey> Admins, IReadOnlyList<string> Topics)
{
    internal const string DefaultName = "default";
    internal const int CountMax = 64;
    internal const int AdminsMax = 16;
    internal const int PatternsMax = 32;
    internal const int EntriesByDefault = 10_000;
    internal const int EntriesMax = 100_000;

    /// <summary>The key of the orderer that runs beside its witness, or null. It is the client <c>witness-orderer@NAME</c>.</summary>
    public PublicKey? Orderer { get; init; }

    /// <summary>The most clients that it may have. The default is 10,000.</summary>
    public int ClientsMax { get; init; } = EntriesByDefault;

    /// <summary>The most entries for topics and groups that it may have. The default is 10,000.</summary>
    public int TopicsMax { get; init; } = EntriesByDefault;

    /// <summary>The share of an overloaded witness for all its clients together.</summary>
    /// <value>The default, null, means 1. If there is no other organisation, it means that each client counts by itself.</value>
    public int? Weight { get; init; }

    /// <summary>The most messages per second that a witness accepts from all its clients, or null for no limit.</summary>
    public long? MessagesPerSecond { get; init; }

    /// <summary>The most bytes per second that a witness accepts from all its clients, or null for no limit.</summary>
    public long? BytesPerSecond { get; init; }

    /// <summary>The most bytes of messages that a witness keeps in all its topics, or null for no limit.</summary>
    public long? RetainBytes { get; init; }

    internal IEnumerable<string> AdminNames =>
        Admins.Select((_, place) => place == 0 ? $"admin@{Name}" : $"admin{place + 1}@{Name}");

    internal string OrdererName => $"witness-orderer@{Name}";

    /// <summary>The keys that its entry gives a name.</summary>
    internal IEnumerable<PublicKey> Keys => Orderer is { } orderer ? Admins.Append(orderer) : Admins;

    internal bool Covers(string pattern) => Topics.Any(owned => TopicPatterns.Covers(owned, pattern));
}
