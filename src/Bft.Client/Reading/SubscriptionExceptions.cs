using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>A subscription cannot continue. The message says what to do.</summary>
/// <remarks>A witness that fails does not cause this exception, because the subscription moves to another one.</remarks>
public abstract class SubscriptionException : BftException
{
    /// <summary>Creates the exception with its message.</summary>
    protected SubscriptionException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with its message and its cause.</summary>
    protected SubscriptionException(string message, Exception? innerException)
        : base(message, innerException)
    {
    }
}

/// <summary>The client's cluster.yaml, or f + 1 witnesses, do not allow this key to read the topic.</summary>
public sealed class SubscriptionRefusedException(Topic topic, string what) : SubscriptionException($"Topic '{topic}': {what}")
{
    /// <summary>The topic that was refused.</summary>
    public Topic Topic { get; } = topic;

    /// <summary>The witnesses have had no room for another call of this key, which can change.</summary>
    internal bool IsOutOfCalls { get; init; }
}

/// <summary>Two batches are certified for one slot, so more than f witnesses are faulty. Delivery has stopped.</summary>
public sealed class ForkException : SubscriptionException
{
    internal ForkException(Topic topic, Fork fork, IReadOnlyList<VerifiedEvidence> evidence)
        : base(
            $"Topic '{topic}': two different batches are certified in slot {fork.Slot}, so more witnesses are faulty than the "
            + "cluster tolerates, or have been restored from backups. "
            + (evidence.Count > 0 ? $"Save the evidence, which names {evidence.Count} of them. "
                : fork.First is null ? "This reader has kept only the digest of the earlier batch, so it has no evidence. "
                    + "After a restore, a reset of its cursor lets it read what was published since. "
                : "The two certificates prove nothing against a single witness. ")
            + "Stop using the cluster until its operators have investigated.")
    {
        Fork = fork;
        Evidence = evidence;
    }

    /// <summary>The slot and the two certificates.</summary>
    internal Fork Fork { get; }

    /// <summary>Proof of which witnesses are faulty. Anybody who has cluster.yaml can verify it.</summary>
    public IReadOnlyList<VerifiedEvidence> Evidence { get; }
}

/// <summary>Another subscription, in this process or another, is using the cursor.</summary>
public sealed class CursorInUseException(string name, string folder)
    : SubscriptionException($"The cursor '{name}' is in use by another subscription ({folder}). End that one, or choose another name.");
