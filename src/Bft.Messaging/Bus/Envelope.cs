using System.Buffers.Text;
using System.Globalization;
using System.Text;
using System.Text.Unicode;
using Bft.Protocol.Bodies;
using Bft.Protocol.Ordering;

namespace Bft.Messaging;

/// <summary>What a message is for.</summary>
public enum MessageType
{
    /// <summary>An ordinary message. Every message without a type is one.</summary>
    Data,

    /// <summary>A message whose sender waits for an answer.</summary>
    Request,

    /// <summary>The answer to a request.</summary>
    Response,

    /// <summary>A message about other messages, such as the confirmation that one was accepted.</summary>
    Control,
}

/// <summary>The reserved headers of a message. All are optional, and all are claims of the sender.</summary>
/// <remarks>There is no "from" or "to": the sender is the verified signer, and the recipient is the signed topic.</remarks>
public sealed record Envelope
{
    /// <summary>The maximum length of an id, in bytes of UTF-8.</summary>
    public const int IdBytesMax = 255;

    private const string TypeHeader = "bft-type";
    private const string IdHeader = "bft-id";
    private const string InReplyToHeader = "bft-re";
    private const string TimeHeader = "bft-time";
    private const string ExpiresHeader = "bft-expires";
    private const string DueHeader = "bft-due";
    private const string AckHeader = "bft-ack";
    private const string FailedHeader = "bft-failed";
    private const string DeleteHeader = "bft-delete";
    private const string SealHeader = "bft-seal";
    private const string TransferHeader = "bft-transfer";
    private const string PartHeader = "bft-part";
    private const string RoundHeader = "bft-round";
    private const string ReplyKeyHeader = "bft-reply-key";
    private const string CopyOfHeader = "bft-copy-of";
    private const string Yes = "1";

    private static readonly string[] Reserved =
    [
        TypeHeader, IdHeader, InReplyToHeader, TimeHeader, ExpiresHeader, AckHeader, FailedHeader, DeleteHeader, SealHeader,
        TransferHeader, PartHeader, RoundHeader, ReplyKeyHeader, DueHeader, CopyOfHeader,
    ];

    private static readonly string[] TypeNames = ["data", "request", "response", "control"];
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>The envelope of a message without reserved headers.</summary>
    public static Envelope None { get; } = new();

    /// <summary>What the message is for.</summary>
    public MessageType Type { get; init; }

    /// <summary>The id that the sender chose. It is unique only among that sender's messages, if at all.</summary>
    public string? Id { get; init; }

    /// <summary>The id of the message that this one answers.</summary>
    public string? InReplyTo { get; init; }

    /// <summary>When the message was sent, by the sender's clock, to the millisecond.</summary>
    public DateTimeOffset? Time { get; init; }

    /// <summary>When the message becomes worthless. Readers compare it with their own clock.</summary>
    public DateTimeOffset? Expires { get; init; }

    /// <summary>When a work queue may deliver the message. Consumers compare it with their own clock.</summary>
    public DateTimeOffset? Due { get; init; }

    /// <summary>Whether the sender waits until the recipient acknowledges the message.</summary>
    public bool IsAckRequested { get; init; }

    /// <summary>Whether this response reports that the request failed. Its payload then says why, as text.</summary>
    public bool IsFailure { get; init; }

    /// <summary>Whether the message removes its key from a <see cref="LastValueTable"/>.</summary>
    public bool IsDelete { get; init; }

    /// <summary>Whether the message's content is encrypted.</summary>
    public bool IsEncrypted => IsSealed;

    /// <summary>Whether the message is a part or the manifest of a large message.</summary>
    public bool IsLarge => Transfer is not null;

    internal bool IsSealed { get; init; }

    /// <summary>The id of the large message that this is a part or the manifest of.</summary>
    internal string? Transfer { get; init; }

    /// <summary>The number of the part, or null for the manifest.</summary>
    internal int? Part { get; init; }

    /// <summary>Marks the <c>begin</c> or <c>end</c> of a round in which a writer publishes all its live keys again.</summary>
    internal string? Round { get; init; }

    /// <summary>For a value that such a round repeats in an ordered topic, the position at which it was first written.</summary>
    internal OrderPosition? CopyOf { get; init; }

    /// <summary>A further X25519 key for the answer to an encrypted request, as 64 hexadecimal digits.</summary>
    internal string? ReplyKey { get; init; }

    /// <summary>Tells whether a header name belongs to the envelope.</summary>
    public static bool IsReserved(string name) => Reserved.Contains(name, StringComparer.Ordinal);

    /// <summary>Reads the reserved headers of a message.</summary>
    /// <returns>A sentence that names a repeated or malformed header, in which case the envelope is empty. Otherwise null.</returns>
    public static string? Read(in Message message, out Envelope envelope)
    {
        envelope = None;
        int seen = 0;
        foreach ((string name, ReadOnlyMemory<byte> value) in message.Headers ?? [])
        {
            int index = Array.IndexOf(Reserved, name);
            if (index < 0)
            {
                continue;
            }

            bool isRepeated = (seen & (1 << index)) != 0;
            seen |= 1 << index;
            if (isRepeated || envelope.With(name, value.Span) is not { } more)
            {
                envelope = None;
                return isRepeated ? $"The header {name} appears twice." : $"The header {name} has an invalid value.";
            }

            envelope = more;
        }

        return null;
    }

    /// <summary>Returns the message with this envelope's headers before its own.</summary>
    /// <exception cref="ArgumentException">The message has a reserved header already, or an id or time is invalid.</exception>
    public Message Wrap(in Message message)
    {
        if (message.Headers?.FirstOrDefault(header => IsReserved(header.Name)).Name is { } reserved)
        {
            throw new ArgumentException($"The header {reserved} is reserved. Set it through the send options.", nameof(message));
        }

        List<MessageHeader> headers = [];
        Add(TypeHeader, Type == MessageType.Data ? null : TypeNames[(int)Type]);
        Add(IdHeader, Id);
        Add(InReplyToHeader, InReplyTo);
        Add(TimeHeader, Time?.ToUnixTimeMilliseconds().ToString(CultureInfo.InvariantCulture));
        Add(ExpiresHeader, Expires?.ToUnixTimeMilliseconds().ToString(CultureInfo.InvariantCulture));
        Add(DueHeader, Due?.ToUnixTimeMilliseconds().ToString(CultureInfo.InvariantCulture));
        Add(AckHeader, IsAckRequested ? Yes : null);
        Add(FailedHeader, IsFailure ? Yes : null);
        Add(DeleteHeader, IsDelete ? Yes : null);
        Add(SealHeader, IsSealed ? Yes : null);
        Add(TransferHeader, Transfer);
        Add(PartHeader, Part?.ToString(CultureInfo.InvariantCulture));
        Add(RoundHeader, Round);
        Add(CopyOfHeader, CopyOf?.ToString());
        Add(ReplyKeyHeader, ReplyKey);
        headers.AddRange(message.Headers ?? []);
        return message with { Headers = headers };

        void Add(string name, string? text)
        {
            if (text is null)
            {
                return;
            }

            byte[] value = StrictUtf8.GetBytes(text);
            headers.Add(None.With(name, value) is not null
                ? new MessageHeader(name, value)
                : throw new ArgumentException($"An id must be 1 to {IdBytesMax} bytes of UTF-8, and a time must not be before 1970.", name));
        }
    }

    /// <summary>Tells whether a message is encrypted, or belongs to a large one.</summary>
    internal static bool NeedsDecoding(in Message message) =>
        message.Headers?.Any(header => header.Name is SealHeader or TransferHeader) == true;

    internal static ReadOnlySpan<byte> TransferIn(in Message message) =>
        message.Headers is null ? default : message.Headers.FirstOrDefault(header => header.Name is TransferHeader).Value.Span;

    private static string? IdOf(ReadOnlySpan<byte> value) =>
        value.Length is > 0 and <= IdBytesMax && Utf8.IsValid(value) ? Encoding.UTF8.GetString(value) : null;

    private static DateTimeOffset? TimeOf(ReadOnlySpan<byte> value) =>
        !value.ContainsAnyExceptInRange((byte)'0', (byte)'9') && Utf8Parser.TryParse(value, out long milliseconds, out _)
        && milliseconds <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
            ? DateTimeOffset.FromUnixTimeMilliseconds(milliseconds)
            : null;

    /// <summary>Returns null if the value is invalid for that header.</summary>
    private Envelope? With(string name, ReadOnlySpan<byte> value) => name switch
    {
        TypeHeader when Array.IndexOf(TypeNames, IdOf(value)) is >= 0 and int type => this with { Type = (MessageType)type },
        IdHeader when IdOf(value) is { } id => this with { Id = id },
        InReplyToHeader when IdOf(value) is { } id => this with { InReplyTo = id },
        TimeHeader when TimeOf(value) is { } time => this with { Time = time },
        ExpiresHeader when TimeOf(value) is { } time => this with { Expires = time },
        DueHeader when TimeOf(value) is { } time => this with { Due = time },
        AckHeader when IdOf(value) is Yes => this with { IsAckRequested = true },
        FailedHeader when IdOf(value) is Yes => this with { IsFailure = true },
        DeleteHeader when IdOf(value) is Yes => this with { IsDelete = true },
        SealHeader when IdOf(value) is Yes => this with { IsSealed = true },
        TransferHeader when IdOf(value) is { } id => this with { Transfer = id },
        PartHeader when int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out int part) => this with { Part = part },
        RoundHeader when IdOf(value) is { } mark => this with { Round = mark },
        CopyOfHeader when OrderPosition.TryParse(IdOf(value), out OrderPosition position) => this with { CopyOf = position },
        ReplyKeyHeader when IdOf(value) is { Length: 2 * Hpke.KeyBytes } key && key.All(char.IsAsciiHexDigit) => this with { ReplyKey = key },
        _ => null,
    };
}
