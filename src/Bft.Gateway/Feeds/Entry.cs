using System.Runtime.CompilerServices;
using Bft.Client;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>A verified message, copied once for all clients that get it.</summary>
internal sealed class Entry : IRetainedMessage
{
    public const string TooLarge = "TooLarge";
    public const string Expired = "Expired";
    public const string RetainHeader = "mqtt-retain";
    public const string ExchangeHeader = "amqp-exchange";
    public const string RoutingKeyHeader = "amqp-key";
    private const string SealHeader = "bft-seal";

    /// <summary>Grows with each message that a feed reads. It is 0 for others.</summary>
    public long Number { get; init; }

    /// <summary>Names it in the saved state, while deliveries that are saved refer to it.</summary>
    public long SavedAs { get; set; }

    /// <summary>How many deliveries keep it in memory. The properties with setters change under the state's lock.</summary>
    public int Deliveries { get; set; }

    /// <summary>How many of those are saved.</summary>
    public int SavedDeliveries { get; set; }

    /// <summary>The share that it counts against while it is retained. Its publisher may lose its name meanwhile.</summary>
    public RetainedBudget.Share? RetainedShare { get; set; }

    public required Topic Topic { get; init; }

    public required PublicKey Publisher { get; init; }

    /// <summary>The message with all its headers.</summary>
    public required Message Message { get; init; }

    /// <summary>What the state holds of it. An encrypted message stays so, because the witnesses can read the state.</summary>
    public Message SavedMessage => Encrypted?.Value ?? Message;

    /// <summary>An empty message must look empty, so that it deletes a retained one.</summary>
    Message IRetainedMessage.Message => Message.Payload.IsEmpty ? SavedMessage with { Payload = default } : SavedMessage;

    public required Envelope Envelope { get; init; }

    /// <summary>Its name in the <see cref="NameMap"/>, or null if it has none or cannot be read.</summary>
    public string? Name { get; init; }

    public MessagePosition Position { get; init; }

    /// <summary>Is null unless the topic is ordered.</summary>
    public OrderPlace? Place { get; set; }

    /// <summary>Where a reader is in the stream after this message.</summary>
    public CursorPosition After { get; init; }

    /// <summary>The incarnation counter of its stream, or 0 if that was not saved.</summary>
    public ulong Counter { get; set; }

    /// <summary>Whether it was saved by a host with a key that this one lacks. It stays saved, and no client gets it.</summary>
    public bool IsUndecryptable { get; private init; }

    public bool IsPurged { get; set; }

    public bool IsPossibleRepeat { get; init; }

    /// <summary>Why the content cannot be read, if so.</summary>
    public string? Error { get; init; }

    /// <summary>Whether it is a part of a large message, or the bookkeeping of a table.</summary>
    public bool IsInternal { get; private init; }

    /// <summary>Whether it is a part of a large message, which may be encrypted.</summary>
    public bool IsPart { get; private init; }

    /// <summary>What it contributes to a large message, which only AMQP queues can carry.</summary>
    public LargePiece? Large { get; private init; }

    public bool IsRetained => !Header(RetainHeader).IsEmpty;

    public int Bytes => field > 0 ? field : field = BytesOf(Message) + (Large?.Manifest is { } manifest ? BytesOf(manifest) : 0);

    /// <summary>The message as it was signed, if it is encrypted. The box keeps all other entries small.</summary>
    private StrongBox<Message>? Encrypted { get; init; }

    /// <summary>Tells whether a header belongs to Bft or to the gateway's MQTT side, so that no client may set it.</summary>
    public static bool IsReserved(string name) =>
        name.StartsWith("bft-", StringComparison.OrdinalIgnoreCase) || name.StartsWith("mqtt-", StringComparison.OrdinalIgnoreCase);

    public static int BytesOf(in Message message)
    {
        int bytes = Limits.MessageOverhead + message.Payload.Length + message.Key.Length
            + (2 * (message.Subject.Length + message.ContentType.Length));
        for (int i = 0; i < message.Headers?.Count; i++)
        {
            bytes += 64 + (2 * message.Headers[i].Name.Length) + message.Headers[i].Value.Length;
        }

        return bytes;
    }

    public static Entry Of(in Delivery delivery, MessageBus bus, NameMap names, long number = 0)
    {
        (Message message, Envelope? envelope, string? error) = Decode(delivery, bus);
        bool isReadable = envelope is not null && error is null;
        LargePiece? large = isReadable || delivery.Error != DecodeError.None ? null : LargePiece.Of(delivery.Message);
        return new Entry
        {
            Number = number,
            Counter = delivery.Incarnation.Counter,
            Topic = delivery.Topic,
            Publisher = delivery.Publisher,
            Message = message,
            Encrypted = isReadable && IsEncrypted(delivery.Message) ? new(CopyOf(delivery.Message)) : null,
            Envelope = envelope ?? Envelope.None,
            Name = isReadable ? names.NameOf(delivery.Topic, message.Subject) : null,
            Position = delivery.MessagePosition,
            Place = OrderPlace.Of(delivery),
            After = delivery.CommitPoint.Position,
            IsPossibleRepeat = delivery.IsPossibleRepeat,
            IsInternal = envelope is null,
            IsPart = envelope is null && Envelope.Read(delivery.Message, out Envelope outer) is null && outer.IsLarge,
            Error = error,
            Large = large?.Manifest is { } manifest ? large with { Manifest = CopyOf(manifest) } : large,
        };
    }

    /// <summary>M3: stands for dead letters that the gateway's key may not read, so that readers pass them without a gap.</summary>
    public static Entry Withheld(Topic topic, SlotsSkipped batches) => new()
    {
        Topic = topic,
        Publisher = default,
        Message = new Message { Subject = "" },
        Envelope = Envelope.None,
        Position = new MessagePosition(batches.Stream, batches.First, 0),
        After = new CursorPosition(batches.Floor),
        IsInternal = true,
    };

    /// <summary>Makes the entry of a message that was saved. It has no position.</summary>
    public static Entry Restore(Topic topic, PublicKey publisher, Message message, NameMap names, MessageBus? bus = null)
    {
        _ = Envelope.Read(message, out Envelope envelope);
        bool isEncrypted = IsEncrypted(message) && !message.Payload.IsEmpty;
        Message? plain = isEncrypted ? bus?.TryDecrypt(topic, publisher, message) : null;
        return new Entry
        {
            Topic = topic,
            Publisher = publisher,
            Message = plain is { } content ? content with { Headers = [.. OuterHeaders(message), .. content.Headers ?? []] } : message,
            Encrypted = isEncrypted ? new(message) : null,
            Envelope = envelope,
            IsUndecryptable = isEncrypted && plain is null,
            Name = names.NameOf(topic, message.Subject),
        };
    }

    /// <summary>Returns the large message that this manifest ends.</summary>
    public Entry WithBody(ReadOnlyMemory<byte> body) => new()
    {
        Topic = Topic,
        Publisher = Publisher,
        Message = Large!.Manifest!.Value with { Payload = body },
        Envelope = Envelope,
        Position = Position,
        Place = Place,
        Counter = Counter,
        IsPossibleRepeat = IsPossibleRepeat,
    };

    /// <summary>Tells whether no client gets the message, because it is internal or has expired.</summary>
    public bool IsHidden(TimeProvider time) => IsInternal || (Envelope.Expires is { } end && end <= time.GetUtcNow());

    /// <summary>Tells whether it is a dead letter whose job a reader's patterns do not cover, or may not.</summary>
    public bool IsWithheldFrom(IReadOnlyList<string> read) =>
        LetterSources.AppliesTo(Topic) && !User.Covers(read, "*")
        && (Error is not null || LetterSources.Of(Message).Any(source => !User.Covers(read, source.Topic.Name)));

    /// <summary>Returns the first header's value with this name, which is empty if there is none.</summary>
    public ReadOnlyMemory<byte> Header(string name) => FindHeader(name).GetValueOrDefault();

    /// <summary>Returns the first header's value with this name, or null if there is none.</summary>
    public ReadOnlyMemory<byte>? FindHeader(string name)
    {
        for (int i = 0; i < Message.Headers?.Count; i++)
        {
            if (Message.Headers[i].Name == name)
            {
                return Message.Headers[i].Value;
            }
        }

        return null;
    }

    /// <summary>The envelope is null for what the bus keeps to itself.</summary>
    private static (Message Message, Envelope? Envelope, string? Error) Decode(in Delivery delivery, MessageBus bus)
    {
        // Most messages need nothing of the bus, which would copy them once more.
        if (delivery.Error == DecodeError.None && HasPlainEnvelope(delivery.Message)
            && Envelope.Read(delivery.Message, out Envelope envelope) is null)
        {
            return (CopyOf(delivery.Message), envelope, null);
        }

        ReceivedMessage? received = bus.Decode(delivery);
        string? error = delivery.Error != DecodeError.None ? delivery.Error.ToString()
            : received is { IsLarge: true } ? TooLarge
            : received?.Error?.Kind.ToString();
        Message message = received is not null && error is null
            ? PlainOf(received, delivery.Message)
            : new Message { Subject = delivery.Message.Subject };
        return (message, received?.Envelope, error);
    }

    private static bool IsEncrypted(in Message signed)
    {
        for (int i = 0; i < signed.Headers?.Count; i++)
        {
            if (signed.Headers[i].Name == SealHeader)
            {
                return true;
            }
        }

        return false;
    }

    private static IEnumerable<MessageHeader> OuterHeaders(Message signed) =>
        signed.Headers!.Where(header => Envelope.IsReserved(header.Name) && header.Name != SealHeader);

    private static bool HasPlainEnvelope(in Message message)
    {
        for (int i = 0; i < message.Headers?.Count; i++)
        {
            if (message.Headers[i].Name is not ("bft-time" or "bft-id") and var name && Envelope.IsReserved(name))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The key and the headers share an array. An AMQP queue keeps only the payload, so that has its own.</summary>
    private static Message CopyOf(in Message signed)
    {
        MessageHeader[]? headers = signed.Headers is null ? null : [.. signed.Headers];
        int bytes = signed.Key.Length;
        for (int i = 0; i < headers?.Length; i++)
        {
            bytes += headers[i].Value.Length;
        }

        Memory<byte> free = GC.AllocateUninitializedArray<byte>(bytes);
        for (int i = 0; i < headers?.Length; i++)
        {
            headers[i] = headers[i] with { Value = Keep(headers[i].Value) };
        }

        return signed with { Payload = signed.Payload.ToArray(), Key = Keep(signed.Key), Headers = headers };

        ReadOnlyMemory<byte> Keep(ReadOnlyMemory<byte> part)
        {
            Memory<byte> kept = free[..part.Length];
            part.CopyTo(kept);
            free = free[part.Length..];
            return kept;
        }
    }

    /// <summary>Clients see the envelope's headers too, and in the sender's order. The others may have been encrypted.</summary>
    private static Message PlainOf(ReceivedMessage received, in Message signed) => new(received.Payload)
    {
        Subject = received.Subject,
        Key = received.Key,
        ContentType = received.ContentType,
        Headers = signed.Headers?.Where(header => !received.IsEncrypted || (Envelope.IsReserved(header.Name) && header.Name != SealHeader))
            .Select(header => header with { Value = header.Value.ToArray() }).Concat(received.IsEncrypted ? received.Headers : []).ToArray(),
    };
}
