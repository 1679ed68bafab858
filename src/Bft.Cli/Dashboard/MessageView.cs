using System.Text.Json.Nodes;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Cli.Dashboard;

/// <summary>Describes a verified message and its certificate for the page.</summary>
internal static class MessageView
{
    private const int PreviewBytes = 2048;

    /// <summary>Describes a message whose receipt the page offers, which must say what else that receipt reveals.</summary>
    public static JsonObject Of(in Delivery delivery, ClusterFile cluster)
    {
        JsonObject view = Of(ShownMessage.Of(delivery), delivery.Batch.Certificate, cluster);
        view["neighbours"] = delivery.Batch.NeighboursOf(delivery.Position).Count;
        return view;
    }

    public static JsonObject Of(in ShownMessage shown, VerifiedCertificate certificate, ClusterFile cluster)
    {
        Message message = shown.Message;
        _ = Envelope.Read(message, out Envelope envelope);
        return new JsonObject
        {
            ["topic"] = shown.Header.Topic.Name,
            ["position"] = new MessagePosition(shown.Stream, shown.Sequence, shown.Position).ToString(),
            ["publisher"] = cluster.NameOf(shown.Publisher) ?? shown.Publisher.ToString(),
            ["publisherKey"] = shown.Publisher.ToString(),
            ["subject"] = PlainText.Escape(message.Subject),
            ["key"] = TextOf(message.Key.Span),
            ["id"] = envelope.Id is { } id ? PlainText.Escape(id) : null,
            ["headers"] = (message.Headers ?? [])
                .Select(header => $"{PlainText.Escape(header.Name)}: {TextOf(header.Value.Span)}").ToJson(),
            ["sent"] = envelope.Time,
            ["bytes"] = message.Payload.Length,
            ["payload"] = shown.Error != DecodeError.None ? "" : TextOf(message.Payload.Span),
            ["note"] = shown.Error != DecodeError.None ? $"malformed ({shown.Error})"
                : envelope.IsEncrypted ? "encrypted"
                : envelope.IsLarge ? "part of a large message"
                : null,
            ["signers"] = certificate.Certificate.Entries.Select(entry => (int)entry.Witness.Value).ToJson(),
            ["certifiedBatch"] = certificate.Batch.Sequence.ToString(),
            ["certifiedDigest"] = certificate.Batch.Digest.ToString(),
        };
    }

    /// <summary>Returns the messages with the times at which the witnesses say that they stored them.</summary>
    public static async Task<JsonObject> ListAsync(
        BftClient client, Topic topic, IReadOnlyList<(Slot Batch, JsonObject View)> messages, CancellationToken cancellationToken)
    {
        Dictionary<Slot, StoredTime> times =
            await StoredTimes.FindAsync(client, topic, messages.Select(one => one.Batch), cancellationToken);
        return new JsonObject
        {
            ["messages"] = messages.Select(one => one.View).ToJson(),
            ["stored"] = messages.Select(one => times.GetValueOrDefault(one.Batch) is { } stored
                ? new JsonObject { ["time"] = stored.Time, ["isExact"] = stored.IsExact }
                : null).ToJson(),
        };
    }

    /// <summary>Control characters and marks that reverse the text's direction are shown as codes.</summary>
    private static string TextOf(ReadOnlySpan<byte> bytes) => PayloadText.Preview(bytes, PreviewBytes, PayloadText.WithLineEnds);
}
