using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>A job that a group has given up, and that was neither retried nor dropped since.</summary>
/// <remarks>Only <see cref="Position"/> and <see cref="Writer"/> are verified. The rest is that writer's claim.</remarks>
public sealed record DeadLetter
{
    internal DeadLetter()
    {
    }

    /// <summary>Twelve hexadecimal digits that name the letter.</summary>
    public string Id { get; internal init; } = "";

    /// <summary>Where the letter is in the topic of the dead letters.</summary>
    public MessagePosition Position { get; internal init; }

    /// <summary>The key that published the letter.</summary>
    public PublicKey Writer { get; internal init; }

    /// <summary>Whether the group's policy admits the writer. If not, the letter may be forged.</summary>
    public bool IsFromMember { get; internal init; }

    /// <summary>The topic of the job.</summary>
    public Topic Topic { get; internal init; }

    /// <summary>Where the job is in its topic.</summary>
    public MessagePosition JobPosition { get; internal init; }

    /// <summary>The key that published the job.</summary>
    public PublicKey Sender { get; internal init; }

    /// <summary>The sender's name in cluster.yaml or the directory, or null if it has none. A retired key keeps it.</summary>
    public string? SenderName { get; internal init; }

    /// <summary>How often the job was delivered.</summary>
    public int Deliveries { get; internal init; }

    /// <summary>Why the last delivery failed.</summary>
    public string Reason { get; internal init; } = "";

    /// <summary>Up to 256 bytes from the start of the job's payload. It is empty for an encrypted or large job.</summary>
    public ReadOnlyMemory<byte> Preview { get; internal init; }

    /// <summary>The topic of dead letters that holds it.</summary>
    internal Topic StoredIn { get; init; }
}

/// <summary>The dead letters of a group.</summary>
public sealed record DeadLetterList
{
    internal DeadLetterList()
    {
    }

    /// <summary>The letters, with one for each job. Those of one writer are in their order.</summary>
    public IReadOnlyList<DeadLetter> Letters { get; internal init; } = [];

    /// <summary>How many messages beside them were left out, because they are no dead letters of this group.</summary>
    public long Foreign { get; internal init; }

    /// <summary>False if there are more than 100,000 letters. The others appear when these are retried or dropped.</summary>
    public bool IsComplete { get; internal init; }

    /// <summary>Whether letters were left out, because this client may not read the topics of their jobs.</summary>
    public bool HasWithheld { get; internal init; }
}

/// <summary>A dead letter with its job.</summary>
public sealed record DeadLetterDetails
{
    internal DeadLetterDetails(DeadLetter letter) => Letter = letter;

    /// <summary>The letter.</summary>
    public DeadLetter Letter { get; }

    /// <summary>The original job, or else the letter with its copy. Null if the job is large, or neither has its content.</summary>
    public ReceivedMessage? Job { get; internal init; }

    /// <summary>Whether the job is a large message.</summary>
    public bool IsLarge { get; internal init; }

    /// <summary>Why this client cannot retry the letter, or null if it can.</summary>
    public string? WhyNotRetryable { get; internal init; }
}

/// <summary>What was done with a group's dead letters.</summary>
public sealed record DeadLetterResult
{
    internal DeadLetterResult()
    {
    }

    /// <summary>The letters that were retried or dropped.</summary>
    public IReadOnlyList<DeadLetter> Handled { get; internal init; } = [];

    /// <summary>The letters that could not be retried, each with the reason. They stay dead letters.</summary>
    public IReadOnlyList<(DeadLetter Letter, string Reason)> Refused { get; internal init; } = [];

    /// <summary>Whether there may be letters beyond the 100,000 that one call handles.</summary>
    public bool HasMore { get; internal init; }

    /// <summary>Whether letters stay that the call should have handled, because this client may not read their jobs' topics.</summary>
    public bool HasWithheld { get; internal init; }
}

/// <summary>An id names no dead letter or several, or a letter cannot be retried. Nothing was changed.</summary>
public sealed class DeadLetterException(string message) : MessagingException(message);
