using System.Text.Json;
using System.Text.Unicode;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Writes a message as the JSON fields that the command line and the gateway use. Absent fields are left out.</summary>
public static class MessageJson
{
    /// <summary>Writes a message as it was certified, into an object that the caller has begun.</summary>
    public static void Write(Utf8JsonWriter fields, in Message message)
    {
        ArgumentNullException.ThrowIfNull(fields);
        WriteDescription(fields, message);
        WriteBytes(fields, "payload", message.Payload.Span);
    }

    /// <summary>Writes a decoded message. A large one has its length in place of a payload, and a faulty one its error.</summary>
    public static void Write(Utf8JsonWriter fields, ReceivedMessage message)
    {
        ArgumentNullException.ThrowIfNull(fields);
        ArgumentNullException.ThrowIfNull(message);
        WriteDescription(fields, message.Envelope.Wrap(message.Content));
        WriteIfSet(fields, "encrypted", message.IsEncrypted);
        WriteIfSet(fields, "idReused", message.IsIdReused);
        if (message.Error is { } error)
        {
            fields.WriteString("error", error.Kind.ToString());
        }
        else if (message.IsLarge)
        {
            fields.WriteNumber("largeBytes", message.Length);
        }
        else
        {
            WriteBytes(fields, "payload", message.Payload.Span);
        }
    }

    /// <summary>Writes a decoded message with its publisher, its position and whether it came before.</summary>
    public static void WriteReceived(Utf8JsonWriter fields, ReceivedMessage message)
    {
        ArgumentNullException.ThrowIfNull(message);
        WritePublisher(fields, message.Sender, message.SenderName);
        WritePosition(fields, message.Position);
        fields.WriteBoolean("redelivery", message.IsRedelivery);
        if (message is Job job)
        {
            fields.WriteNumber("deliveries", job.DeliveryCount);
        }

        Write(fields, message);
    }

    /// <summary>Writes a publisher's key and its name in cluster.yaml.</summary>
    public static void WritePublisher(Utf8JsonWriter fields, PublicKey key, string? name)
    {
        ArgumentNullException.ThrowIfNull(fields);
        fields.WriteString("publisher", key.ToString());
        fields.WriteString("name", name);
    }

    public static void WritePosition(Utf8JsonWriter fields, MessagePosition position)
    {
        ArgumentNullException.ThrowIfNull(fields);
        fields.WriteString("stream", position.Stream.ToString());
        fields.WriteNumber("sequence", position.Sequence.Value);
        fields.WriteNumber("position", position.Index);
    }

    private static void WriteDescription(Utf8JsonWriter fields, in Message message)
    {
        WriteIfSet(fields, "subject", message.Subject);
        WriteIfSet(fields, "contentType", message.ContentType);
        if (!message.Key.IsEmpty)
        {
            if (Utf8.IsValid(message.Key.Span))
            {
                fields.WriteString("key", message.Key.Span);
            }

            fields.WriteBase64String("keyBase64", message.Key.Span);
        }

        if (message.Headers is { Count: > 0 })
        {
            WriteHeaders(fields, message);
        }
    }

    private static void WriteHeaders(Utf8JsonWriter fields, in Message message)
    {
        string? malformed = Envelope.Read(message, out Envelope envelope);
        WriteIfSet(fields, "headerError", malformed);
        WriteIfSet(fields, "type", envelope.Type == MessageType.Data ? null : JsonNamingPolicy.CamelCase.ConvertName(envelope.Type.ToString()));
        WriteIfSet(fields, "id", envelope.Id);
        WriteIfSet(fields, "inReplyTo", envelope.InReplyTo);
        WriteIfSet(fields, "time", envelope.Time);
        WriteIfSet(fields, "expires", envelope.Expires);
        WriteIfSet(fields, "due", envelope.Due);
        WriteIfSet(fields, "failed", envelope.IsFailure);
        WriteIfSet(fields, "deleted", envelope.IsDelete);

        // A list, because a name can appear more than once. Malformed reserved headers are shown as they are.
        MessageHeader[] headers = [.. message.Headers!.Where(header => malformed is not null || !Envelope.IsReserved(header.Name))];
        if (headers.Length == 0)
        {
            return;
        }

        fields.WriteStartArray("headers");
        foreach (MessageHeader header in headers)
        {
            fields.WriteStartObject();
            fields.WriteString("name", header.Name);
            WriteBytes(fields, "value", header.Value.Span);
            fields.WriteEndObject();
        }

        fields.WriteEndArray();
    }

    private static void WriteIfSet(Utf8JsonWriter fields, string name, string? text)
    {
        if (!string.IsNullOrEmpty(text))
        {
            fields.WriteString(name, text);
        }
    }

    private static void WriteIfSet(Utf8JsonWriter fields, string name, DateTimeOffset? time)
    {
        if (time is { } set)
        {
            fields.WriteString(name, set.UtcDateTime);
        }
    }

    private static void WriteIfSet(Utf8JsonWriter fields, string name, bool isSet)
    {
        if (isSet)
        {
            fields.WriteBoolean(name, true);
        }
    }

    private static void WriteBytes(Utf8JsonWriter fields, string name, ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes))
        {
            fields.WriteString(name, bytes);
        }
        else
        {
            fields.WriteBase64String($"{name}Base64", bytes);
        }
    }
}
