using System.Text.Json;
using System.Text.Unicode;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Writes the content of a message as JSON fields. Fields that the message does not have are left out.</summary>
internal static class MessageJson
{
    public static void Write(Utf8JsonWriter fields, in Message message)
    {
        WriteDescription(fields, message);
        WriteBytes(fields, "payload", message.Payload.Span);
    }

    /// <summary>A large message has its length in place of a payload, and one that cannot be used has its error.</summary>
    public static void Write(Utf8JsonWriter fields, ReceivedMessage message)
    {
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
