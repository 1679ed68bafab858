using System.Text;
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

    public static object Of(in ShownMessage shown, VerifiedCertificate certificate, ClusterFile cluster)
    {
        Message message = shown.Message;
        _ = Envelope.Read(message, out Envelope envelope);
        return new
        {
            Topic = shown.Header.Topic.Name,
            Position = new MessagePosition(shown.Stream, shown.Sequence, shown.Position).ToString(),
            Publisher = cluster.NameOf(shown.Publisher) ?? shown.Publisher.ToString(),
            PublisherKey = shown.Publisher.ToString(),
            Subject = PlainText.Escape(message.Subject),
            Key = TextOf(message.Key.Span),
            Headers = (message.Headers ?? []).Select(header => $"{PlainText.Escape(header.Name)}: {TextOf(header.Value.Span)}").ToArray(),
            Sent = envelope.Time,
            Bytes = message.Payload.Length,
            Payload = shown.Error != DecodeError.None ? "" : TextOf(message.Payload.Span),
            Note = shown.Error != DecodeError.None ? $"malformed ({shown.Error})"
                : envelope.IsEncrypted ? "encrypted"
                : envelope.IsLarge ? "part of a large message"
                : null,
            Signers = certificate.Certificate.Entries.Select(entry => entry.Witness.Value).ToArray(),
            CertifiedBatch = certificate.Batch.Sequence.ToString(),
            CertifiedDigest = certificate.Batch.Digest.ToString(),
        };
    }

    /// <summary>Control characters and marks that reverse the text's direction are shown as codes.</summary>
    private static string TextOf(ReadOnlySpan<byte> bytes)
    {
        int length = Math.Min(bytes.Length, PreviewBytes);
        while (length < bytes.Length && length > PreviewBytes - 3 && Rune.DecodeFromUtf8(bytes[length..], out _, out _) != System.Buffers.OperationStatus.Done)
        {
            length--;
        }

        return PayloadText.WithLineEnds(bytes[..length]) + (length < bytes.Length ? "…" : "");
    }
}
