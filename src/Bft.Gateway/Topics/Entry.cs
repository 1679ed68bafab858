using Bft.Client;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>A verified message, copied once for all clients that get it.</summary>
internal sealed class Entry
{
    public const string RetainHeader = "mqtt-retain";

    public required Topic Topic { get; init; }

    public required PublicKey Publisher { get; init; }

    /// <summary>The message with all its headers.</summary>
    public required Message Message { get; init; }

    public required Envelope Envelope { get; init; }

    /// <summary>Its MQTT name, or null if MQTT cannot carry it.</summary>
    public string? Name { get; init; }

    public MessagePosition Position { get; init; }

    /// <summary>Where a reader is in the stream after this message.</summary>
    public CursorPosition After { get; init; }

    public bool IsPossibleRepeat { get; init; }

    /// <summary>Why the content cannot be read, if so.</summary>
    public string? Error { get; init; }

    /// <summary>Parts of large messages, bookkeeping of tables and expired messages are for no client.</summary>
    public bool IsHidden => Envelope.Part is not null || Envelope.Round is not null || (Envelope.Expires is { } end && end <= DateTimeOffset.UtcNow);

    public bool IsRetained => !Header(RetainHeader).IsEmpty;

    public int Bytes => field > 0 ? field : field = BytesOf(Message);

    public static int BytesOf(in Message message) => Limits.MessageOverhead + message.Payload.Length + message.Key.Length
        + (2 * (message.Subject.Length + message.ContentType.Length))
        + (message.Headers?.Sum(header => 64 + (2 * header.Name.Length) + header.Value.Length) ?? 0);

    public static Entry Of(in Delivery delivery, MessageBus bus, NameMap names)
    {
        Message message = delivery.Message;
        string? error = Envelope.Read(message, out Envelope envelope) is not null ? nameof(MessageErrorKind.MalformedHeader)
            : delivery.Error != DecodeError.None ? delivery.Error.ToString()
            : envelope.Transfer is not null ? "TooLarge"
            : null;
        if (error is null && envelope.IsSealed)
        {
            ReceivedMessage opened = MessageDecoder.DecodeWhole(bus, delivery);
            (message, error) = ((envelope with { IsSealed = false }).Wrap(opened.Content), opened.Error?.Kind.ToString());
        }

        return new Entry
        {
            Topic = delivery.Topic,
            Publisher = delivery.Publisher,
            Message = error is not null ? new Message(default) { Subject = message.Subject } : message with
            {
                Payload = message.Payload.ToArray(),
                Key = message.Key.ToArray(),
                Headers = message.Headers?.Select(header => header with { Value = header.Value.ToArray() }).ToArray(),
            },
            Envelope = envelope,
            Name = error is null ? names.NameOf(delivery.Topic, message.Subject) : null,
            Position = delivery.MessagePosition,
            After = delivery.Batch.PositionAfter(delivery.Position),
            IsPossibleRepeat = delivery.IsPossibleRepeat,
            Error = error,
        };
    }

    /// <summary>Returns the first header's value with this name, which is empty if there is none.</summary>
    public ReadOnlyMemory<byte> Header(string name)
    {
        for (int i = 0; i < Message.Headers?.Count; i++)
        {
            if (Message.Headers[i].Name == name)
            {
                return Message.Headers[i].Value;
            }
        }

        return default;
    }
}
