using Bft.Protocol.Model;
using Bft.Protocol.Publishing;

namespace Bft.Client;

/// <summary>A publisher could not do what it was asked to do. The message says what to do next.</summary>
public abstract class PublishException : BftException
{
    /// <summary>Creates the exception with its message.</summary>
    protected PublishException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with its message and its cause.</summary>
    protected PublishException(string message, Exception? innerException)
        : base(message, innerException)
    {
    }
}

/// <summary>The publisher has no room, and <see cref="WhenFull.Fail"/> was chosen. The message was not sent.</summary>
public sealed class PublisherFullException(Topic topic) : PublishException(
    $"The publisher of topic '{topic}' has too many batches in flight. Send the message again later, or set WhenFull to Wait.");

/// <summary>cluster.yaml does not allow this key to publish in the topic, or f + 1 witnesses rejected a batch.</summary>
public sealed class PublishRefusedException(RefusalReason reason, Topic topic, string what) : PublishException($"Topic '{topic}': {what}")
{
    /// <summary>Why publishing was refused.</summary>
    public RefusalReason Reason { get; } = reason;

    /// <summary>The topic that was refused.</summary>
    public Topic Topic { get; } = topic;

    /// <summary>Whether the key has reached a limit that applies only in the topics of this topic's owner.</summary>
    internal bool IsGuestLimit { get; private init; }

    /// <inheritdoc cref="SubscriptionRefusedException.IsOutOfCalls"/>
    internal bool IsOutOfCalls { get; init; }

    internal static PublishRefusedException Of(BatchRefused refused, Topic topic) => refused.Limit.Describe() is { } limit
        ? new(RefusalReason.OverLimit, topic, limit) { IsGuestLimit = refused.Limit.IsForGuests() }
        : Of(refused.Reason, topic);

    internal static PublishRefusedException Of(RefusalReason reason, Topic topic) => new(reason, topic, reason switch
    {
        RefusalReason.NotAllowed =>
            "the witnesses' policy does not let this key publish. Use another identity, or add this one under topics in "
            + "every witness's cluster.yaml, or with `bft topic` or `bft group` if the cluster has a directory.",
        RefusalReason.UnknownTopic =>
            "the witnesses have no policy for this topic. Add one under topics in every witness's cluster.yaml, "
            + "or with `bft topic` or `bft group` if the cluster has a directory.",
        RefusalReason.ProvenFaulty =>
            "the witnesses hold proof that this key signed two batches for one slot. Its journal was lost, or the key was "
            + "copied. Use a new key.",
        RefusalReason.OtherCluster =>
            "the witnesses belong to another cluster. Compare name, nonce, keys and limits in cluster.yaml.",
        RefusalReason.OverLimit =>
            "the batch exceeds the cluster's limits, or the witnesses keep no more streams for this key or for all keys "
            + "together. Compare limits in cluster.yaml. Publish with a journal, so that a restart continues its stream. "
            + "Replace a key that has used up its streams.",
        _ =>
            $"f + 1 witnesses rejected a batch permanently ({reason}). Open the publisher again. If the error comes back, "
            + "report it with the witnesses' logs.",
    });
}

/// <summary>A witness showed a batch that this key signed and that the publisher's journal does not contain.</summary>
/// <remarks>
/// The journal was lost or restored from a backup, or somebody else has the key. The publisher signs nothing more.
/// Opening it again begins a new stream. A copied key must be replaced.
/// </remarks>
public sealed class JournalLostException : PublishException
{
    internal JournalLostException(Topic topic, JournalLost proof)
        : base(
            $"Topic '{topic}': a witness proved that slot {proof.Slot} holds a batch that is not in this publisher's journal. "
            + "The journal was lost or restored from a backup, or somebody else uses this key. If no backup was restored here, "
            + "replace the key. Then open the publisher again.") =>
        Proof = proof;

    /// <summary>The signed batch that the witness showed.</summary>
    internal JournalLost Proof { get; }
}

/// <summary>The publisher cannot write its journal, so it signs nothing more. The inner exception is the cause.</summary>
public sealed class PublisherJournalException(Topic topic, Exception cause) : PublishException(
    $"Topic '{topic}': the publisher's journal cannot be used: {cause.Message} Free space, repair the disk or choose another data "
    + "directory, then open the publisher again.",
    cause);

/// <summary>The publisher was disposed before the message was certified.</summary>
public sealed class PublisherClosedException : PublishException
{
    private PublisherClosedException(string message, bool isKept)
        : base(message) => IsKept = isKept;

    /// <summary>Whether the message is in the journal. If so, the next publisher sends it; do not send it again.</summary>
    /// <remarks>If not, the message was never sent, or there is no journal and the witnesses may still certify it.</remarks>
    public bool IsKept { get; }

    internal static PublisherClosedException Signed(Topic topic, bool hasJournal) => new(
        $"The publisher of topic '{topic}' was closed before the message was certified. " + (hasJournal
            ? "The next start sends it from the journal."
            : "The witnesses may still certify it, but no journal holds it for the next start."),
        hasJournal);

    internal static PublisherClosedException Dropped(Topic topic) => new(
        $"The publisher of topic '{topic}' was disposed with messages that are neither certified nor in a journal. Send those "
        + "again whose tickets have failed without IsKept. Await FlushAsync before you dispose a publisher, or set "
        + "PublisherOptions.AllowLossOnDispose if you follow every ticket.",
        isKept: false);

    internal static PublisherClosedException Unsigned(Topic topic) =>
        new($"The publisher of topic '{topic}' was closed before the message was sent. Send it again.", isKept: false);
}
