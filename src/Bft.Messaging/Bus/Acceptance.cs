using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>The control message with which a recipient confirms one message. docs/reference/messaging.md has its format.</summary>
internal static class Acceptance
{
    /// <summary>The payload's hash is included, so that the receipt alone shows what was accepted.</summary>
    public static Message Of(string topic, MessagePosition position, Digest payload) =>
        new(Encoding.UTF8.GetBytes(new JsonObject
        {
            ["accepted"] = position.ToString(),
            ["topic"] = topic,
            ["sha256"] = payload.ToString(),
        }.ToJsonString()))
        {
            ContentType = "application/json",
        };

    /// <summary>Tells whether a confirmation names this payload. The position can differ if the batch was published again.</summary>
    public static bool Confirms(ReadOnlyMemory<byte> confirmation, ReadOnlySpan<byte> payload)
    {
        try
        {
            using JsonDocument json = JsonDocument.Parse(confirmation);
            return json.RootElement.ValueKind == JsonValueKind.Object && json.RootElement.TryGetProperty("sha256", out JsonElement hash)
                && hash.ValueKind == JsonValueKind.String && hash.ValueEquals(Sha256.Hash(payload).ToString());
        }
        catch (JsonException)
        {
            return false;
        }
    }
}
