namespace Bft.Messaging;

/// <summary>The kinds of fault that a single message can have.</summary>
public enum MessageErrorKind
{
    /// <summary>The publisher signed bytes that are not a message.</summary>
    Undecodable = 1,

    /// <summary>A reserved header is repeated or has an invalid value.</summary>
    MalformedHeader,

    /// <summary>The payload is not a value of the expected type.</summary>
    NotDeserializable,

    /// <summary>The message is encrypted, and this client has none of the recipients' keys.</summary>
    NotARecipient,

    /// <summary>The message is encrypted for this client, but does not open.</summary>
    Undecryptable,

    /// <summary>Parts of a large message are missing or differ from its manifest, or there was no room for them.</summary>
    IncompleteParts,

    /// <summary>The message is an answer that reports a failure, so it has no value. The description has the reason.</summary>
    RequestFailed,

    /// <summary>The message has expired by this machine's clock. Only an ordered topic delivers it, and its content is whole.</summary>
    Expired,
}

/// <summary>Why one message cannot be used. The messages before and after it are not affected.</summary>
/// <param name="Kind">The kind of fault.</param>
/// <param name="Description">A sentence that is safe to print.</param>
/// <param name="Cause">The serializer's exception, if there was one.</param>
public sealed record MessageError(MessageErrorKind Kind, string Description, Exception? Cause = null);
