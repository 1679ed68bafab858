using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Client;

/// <summary>A topic cannot be read in order. The message says why.</summary>
public sealed class OrderException : SubscriptionException
{
    internal OrderException(Topic topic, string what)
        : base(PlainText.Escape($"Topic '{topic}': {what}"))
    {
    }

    /// <summary>Whether the orderers have signed two different orders, so that too many of them are faulty.</summary>
    public bool IsFork { get; private init; }

    internal static OrderException OfEndedOrder(Topic topic) =>
        new(topic, "the cursor has a position in an order that has ended. Reset the cursor, or delete it.");

    internal static OrderException OfFork(Topic topic, long height) => new(
        topic,
        $"its orderers have signed two different orders at the cut {height}, so more of them are faulty than the order tolerates. "
        + $"Export the topic '{CutReader.TopicOf(topic)}' as evidence, and tell their operators.")
    {
        IsFork = true,
    };
}

/// <summary>Messages wait for their positions, because the orderers make no progress. The reader keeps waiting.</summary>
/// <param name="Topic">The ordered topic.</param>
/// <param name="Reason">Sentences that name the cause.</param>
public sealed record OrderStalled(Topic Topic, string Reason) : ClientNotice;

/// <summary>An order goes on that was reported as stalled.</summary>
/// <param name="Topic">The ordered topic.</param>
public sealed record OrderResumed(Topic Topic) : ClientNotice;

/// <summary>Some messages come without a position, because the order's records about them are deleted or lost.</summary>
/// <param name="Topic">The ordered topic.</param>
public sealed record PositionsLost(Topic Topic) : ClientNotice
{
    /// <summary>Says in sentences what has happened.</summary>
    public string Description => $"Some messages of topic '{Topic}' have lost their positions in its order. They come without one, "
        + "and other readers may get them in another sequence.";
}

/// <summary>What the order's records say about one orderer.</summary>
public sealed class OrdererInfo
{
    internal OrdererInfo()
    {
    }

    /// <summary>The orderer's key.</summary>
    public PublicKey Key { get; internal init; }

    /// <summary>When its last record was stored, or null if the topic has none. An orderer writes only when there is work.</summary>
    public DateTimeOffset? LastRecord { get; internal init; }

    /// <summary>The number of cuts that it had seen or voted for by then.</summary>
    public long Height { get; internal init; }

    /// <summary>Whether it has approved <see cref="OrderStatus.NextOrderers"/>.</summary>
    public bool HasApproved { get; internal init; }
}

/// <summary>The state of a topic's order.</summary>
public sealed class OrderStatus
{
    internal OrderStatus()
    {
    }

    /// <summary>Identifies the order. It stays the same when orderers are replaced.</summary>
    public Digest Id { get; internal init; }

    /// <summary>The present orderers.</summary>
    public IReadOnlyList<OrdererInfo> Orderers { get; internal init; } = [];

    /// <summary>How many of them must agree.</summary>
    public int Quorum { get; internal init; }

    /// <summary>The orderer that proposes the cuts.</summary>
    public PublicKey Leader { get; internal init; }

    /// <summary>How often the present orderers have changed their leader.</summary>
    public long Term { get; internal init; }

    /// <summary>The number of final cuts. Each gives one or more batches their positions.</summary>
    public long Height { get; internal init; }

    /// <summary>The number of batches that have a position.</summary>
    public long OrderedBatches { get; internal init; }

    /// <summary>The number of certified batches that have none yet, or null if the client may not read the topic.</summary>
    public long? WaitingBatches { get; internal init; }

    /// <summary>Sentences that say why the order makes no progress, or null if it does or has nothing to do.</summary>
    public string? WhyStalled { get; internal init; }

    /// <summary>The present and next orderers that take no part even if they run, each with sentences that say why.</summary>
    public IReadOnlyDictionary<PublicKey, string> AbsentOrderers { get; internal init; } = new Dictionary<PublicKey, string>();

    /// <summary>The orderers that the topic's owner asks for, until they have made their first cut. It is empty otherwise.</summary>
    public IReadOnlyList<PublicKey> NextOrderers { get; internal init; } = [];

    /// <summary>The keys that still have an orderer's rights, and that the owner no longer asks for.</summary>
    public IReadOnlyList<PublicKey> FormerOrderers { get; internal init; } = [];

    /// <summary>The orderers to which a cut hands over, until their own first cut. The owner cannot withdraw those.</summary>
    public IReadOnlyList<PublicKey> Successors { get; internal init; } = [];

    internal CharterChain Chain { get; init; } = null!;
}
