namespace Bft.Protocol.Bodies;

/// <summary>A name and a value attached to a message.</summary>
/// <param name="Name">The header's name. It must not be empty.</param>
/// <param name="Value">The header's value, which may be any bytes.</param>
public readonly record struct MessageHeader(string Name, ReadOnlyMemory<byte> Value);

/// <summary>A payload with an optional content type, subject, key and headers.</summary>
/// <remarks>
/// A message refers to the caller's memory and does not copy it. Do not change that memory until the call that sends
/// the message has completed.
/// </remarks>
/// <param name="Payload">The message's content, which may be any bytes.</param>
public readonly record struct Message(ReadOnlyMemory<byte> Payload)
{
    private readonly string? _contentType;
    private readonly string? _subject;

    /// <summary>The payload's format, such as <c>application/json</c>. Bft does not interpret it.</summary>
    /// <value>At most 255 bytes of UTF-8. The default is empty.</value>
    public string ContentType
    {
        get => _contentType ?? string.Empty;
        init => _contentType = value;
    }

    /// <summary>
    /// A label for what the message is about. Within a batch, messages with the same subject are stored together.
    /// </summary>
    /// <value>At most 255 bytes of UTF-8. The default is empty.</value>
    public string Subject
    {
        get => _subject ?? string.Empty;
        init => _subject = value;
    }

    /// <summary>
    /// A key for the application's own use. Unlike a Kafka key, it does not affect routing or retention.
    /// </summary>
    /// <value>The default is empty, which means no key.</value>
    public ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>The headers, in order. A name may appear more than once.</summary>
    /// <value>At most 64 headers. The default is none.</value>
    public IReadOnlyList<MessageHeader>? Headers { get; init; }
}
