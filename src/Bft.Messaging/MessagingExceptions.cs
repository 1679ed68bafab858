using Bft.Client;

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

/// <summary>A recipient has not published an encryption key, so nothing was sent.</summary>
public sealed class MissingKeyException(string message) : MessagingException(message);

/// <summary>The saved state of a consumer or reader cannot be used.</summary>
public sealed class MessagingStateException(string message) : MessagingException(message);
