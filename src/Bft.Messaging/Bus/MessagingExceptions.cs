using Bft.Client;
using Bft.Crypto;

namespace Bft.Messaging;

/// <summary>A messaging pattern failed. The message says what to do.</summary>
public abstract class MessagingException(string message) : BftException(message);

/// <summary>cluster.yaml lacks a client or a topic policy that the pattern needs. The message has the lines to add.</summary>
public sealed class PolicyException(string message) : MessagingException(message);

/// <summary>No answer came in time. The outcome is unknown: the message may have been delivered and acted on.</summary>
public sealed class ReplyTimeoutException(string message) : MessagingException(message);

/// <summary>The responders have answered so differently that too few of the answers can match.</summary>
public sealed class NoAgreementException(string message, IReadOnlyList<ReceivedMessage> answers) : MessagingException(message)
{
    /// <summary>The answers that came, one from each responder.</summary>
    public IReadOnlyList<ReceivedMessage> Answers { get; } = answers;
}

/// <summary>The responder has answered that the request failed.</summary>
public sealed class RequestFailedException(string message, ReceivedMessage answer) : MessagingException(message)
{
    /// <summary>The answer. Its text is the responder's reason.</summary>
    public ReceivedMessage Answer { get; } = answer;
}

/// <summary>A message or an answer has no value of the expected type.</summary>
public sealed class InvalidMessageException(string message, MessageError error) : MessagingException(message)
{
    /// <summary>What is wrong with it.</summary>
    public MessageError Error { get; } = error;
}

/// <summary>A recipient has not published an encryption key, or this host lacks its own client's present key.</summary>
public sealed class MissingKeyException(string message) : MessagingException(message);

/// <summary>Mail cannot be decrypted on this host. It stays unread, and so does its sender's later mail.</summary>
public sealed class UndecryptableMailException(string message, MessagePosition position, PublicKey sender) : MessagingException(message)
{
    /// <summary>The first such message.</summary>
    public MessagePosition Position { get; } = position;

    /// <summary>The key that signed it.</summary>
    public PublicKey Sender { get; } = sender;
}

/// <summary>The saved state of a consumer or reader cannot be used.</summary>
public sealed class MessagingStateException(string message) : MessagingException(message);

/// <summary>A worker cannot go on because of its deployment, such as a spool limit below the size of a job.</summary>
/// <remarks>A handler that throws it stops its consumer. The job goes back to the queue, and the delivery is not counted.</remarks>
public sealed class WorkerSetupException(string message) : MessagingException(message);
