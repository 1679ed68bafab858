using System.Text.Json;
using System.Text.Json.Nodes;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway.Migrations;

/// <summary>Encrypts the messages of a state file for the gateway's own key, before the witnesses see them.</summary>
/// <remarks>
/// Earlier releases saved messages as they had decrypted them, and did not mark those. So a gateway that has an encryption
/// key encrypts all. The result has the form of a saved message that came encrypted.
/// </remarks>
internal static class DecryptedMessages
{
    /// <summary>Replaces the JSON of each retained and waiting message.</summary>
    public static void Encrypt(Dictionary<string, byte[]> values, MessageBus bus, ILogger log)
    {
        if (bus.CreateEncryptor() is not { } encrypt)
        {
            return;
        }

        foreach ((string name, byte[] json) in values.ToArray())
        {
            try
            {
                if (name.StartsWith($"{Outgoing.MessageKind}/", StringComparison.Ordinal))
                {
                    JsonObject waiting = Parse(json);
                    Replace(waiting, (publisher, message) => encrypt(new Topic(TextOf(waiting, "topic")), publisher, message));
                    values[name] = JsonSerializer.SerializeToUtf8Bytes(waiting, StateJson.Default.JsonObject);
                }
                else if (name.Split('/', 2) is [var kind, var key] && kind == RetainedStore.Kind.Name)
                {
                    values[name] = EncryptRow(Parse(json), (publisher, message) => encrypt(new Topic(key.Split('\n')[0]), publisher, message));
                }
            }
            catch (Exception error) when (error is JsonException or FormatException or ArgumentException or InvalidOperationException)
            {
                log.DamagedValue(name, error.Message);
                values.Remove(name);
            }
        }
    }

    /// <summary>The marker of a deletion must stay empty, so it loses what may have been encrypted instead.</summary>
    private static byte[] EncryptRow(JsonObject row, Func<PublicKey, Message, Message> encrypt)
    {
        foreach (JsonNode? saved in ((string[])["retained", "others"]).SelectMany(list => row[list]?.AsArray() ?? []))
        {
            Replace(saved?.AsObject() ?? throw new FormatException("A message is null."), (publisher, message) => message.Payload.IsEmpty
                ? new Message { Subject = message.Subject, Headers = [.. message.Headers!.Where(header => Envelope.IsReserved(header.Name))] }
                : encrypt(publisher, message));
        }

        return JsonSerializer.SerializeToUtf8Bytes(row, StateJson.Default.JsonObject);
    }

    private static void Replace(JsonObject saved, Func<PublicKey, Message, Message> change)
    {
        Message plain = new(Convert.FromBase64String(TextOf(saved, "payload")))
        {
            Subject = TextOf(saved, "subject"),
            ContentType = TextOf(saved, "contentType"),
            Headers = [.. (saved["headers"]?.AsArray() ?? []).Select(
                header => new MessageHeader(TextOf(header, "name"), Convert.FromBase64String(TextOf(header, "value"))))],
        };
        Message hidden = change(new PublicKey(Convert.FromHexString(TextOf(saved, "publisher"))), plain);
        saved["payload"] = Convert.ToBase64String(hidden.Payload.Span);
        saved["contentType"] = hidden.ContentType;
        saved["headers"] = new JsonArray([.. hidden.Headers!.Select(
            header => new JsonObject { ["name"] = header.Name, ["value"] = Convert.ToBase64String(header.Value.Span) })]);
    }

    private static JsonObject Parse(byte[] json) => JsonNode.Parse(json)?.AsObject() ?? throw new FormatException("It is null.");

    private static string TextOf(JsonNode? saved, string field) =>
        saved?[field]?.GetValue<string>() ?? throw new FormatException($"It lacks the field '{field}'.");
}
