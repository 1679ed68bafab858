using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Cli.Dashboard;

/// <summary>Describes a verified message and its certificate for the page.</summary>
internal static class MessageView
{
    private const int PreviewBytes = 2048;

    /// <summary>Describes a message whose receipt the page offers, which must say what else that receipt reveals.</summary>
    public static MessageRow Of(in Delivery delivery, ClusterFile cluster, int shownBytes = PreviewBytes) =>
        Of(ShownMessage.Of(delivery), delivery.Batch.Certificate, cluster, shownBytes) with
        {
            Neighbours = delivery.Batch.NeighboursOf(delivery.Position).Count,
        };

    public static MessageRow Of(in ShownMessage shown, VerifiedCertificate certificate, ClusterFile cluster, int shownBytes = PreviewBytes)
    {
        Message message = shown.Message;
        _ = Envelope.Read(message, out Envelope envelope);

        // The lists are copied, so that a row does not keep its whole batch in memory.
        return new MessageRow(
            Topic: shown.Header.Topic.Name,
            Position: new MessagePosition(shown.Stream, shown.Sequence, shown.Position).ToString(),
            Publisher: cluster.NameOf(shown.Publisher) ?? shown.Publisher.ToString(),
            PublisherKey: shown.Publisher.ToString(),
            Subject: PlainText.Escape(message.Subject),
            Key: TextOf(message.Key.Span),
            Id: envelope.Id is { } id ? PlainText.Escape(id) : null,
            Headers: [.. (message.Headers ?? []).Select(header => $"{PlainText.Escape(header.Name)}: {TextOf(header.Value.Span)}")],
            Sent: envelope.Time,
            Bytes: message.Payload.Length,
            Payload: shown.Error != DecodeError.None ? "" : TextOf(message.Payload.Span),
            Note: shown.Error != DecodeError.None ? $"malformed ({shown.Error})"
                : envelope.IsEncrypted ? "encrypted"
                : envelope.IsLarge ? "part of a large message"
                : null,
            Signers: [.. certificate.Certificate.Entries.Select(entry => entry.Witness.Value)],
            CertifiedBatch: certificate.Batch.Sequence.ToString(),
            CertifiedDigest: certificate.Batch.Digest.ToString());

        // Control characters and marks that reverse the text's direction are shown as codes.
        string TextOf(ReadOnlySpan<byte> bytes) => PayloadText.Preview(bytes, shownBytes, PayloadText.WithLineEnds);
    }

    /// <summary>Returns the messages with the times at which the witnesses say that they stored them.</summary>
    /// <remarks>Those of an ordered topic get their positions, and are sorted by them with the newest first.</remarks>
    public static async Task<MessagesAnswer> ListAsync(
        BftClient client, Topic topic, IReadOnlyList<(MessagePosition Position, MessageRow View)> messages, CancellationToken cancellationToken)
    {
        Slot[] batches = [.. messages.Select(one => BatchOf(one.Position))];
        bool isOrdered = client.Cluster.OrderOf(topic) is not null;
        if (isOrdered)
        {
            OrderPlaces places = await OrderPlaces.FindAsync(client, topic, batches, cancellationToken);

            // The sort is stable, so the messages of one batch stay as they are, with the last one first.
            messages = [.. messages.OrderByDescending(one => places.RankOf(BatchOf(one.Position)))
                .Select(one => (one.Position, one.View with { OrderPosition = PositionOf(one.Position, places) }))];
        }

        Dictionary<Slot, StoredTime> times = await StoredTimes.FindAsync(client, topic, batches, cancellationToken);
        return new MessagesAnswer(
            messages.Select(one => one.View), messages.Select(one => times.GetValueOrDefault(BatchOf(one.Position))), isOrdered);
    }

    private static Slot BatchOf(MessagePosition message) => new(message.Stream, message.Sequence);

    private static string? PositionOf(MessagePosition message, OrderPlaces places) =>
        places.PositionOf(BatchOf(message)) is { } batch ? new OrderPosition(batch, message.Index).ToString() : null;
}
