using System.Security.Cryptography;
using Bft.Client;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Publishes a stream of any length as parts, and then as a manifest that lists their hashes.</summary>
internal static class LargeSender
{
    private const int InFlightMax = 8;

    /// <summary>Publishes the parts, and returns the manifest when they are certified.</summary>
    public static async Task<Message> SendPartsAsync(
        PublisherPool publishers, Topic topic, Stream content, Envelope envelope, Message template, Sealer sealer,
        IProgress<long>? progress, CancellationToken cancellationToken)
    {
        int partBytes = LargeMessages.PartBytesIn(publishers.Limits);
        envelope = envelope with { Transfer = Guid.NewGuid().ToString("n") };
        if (new BodyBuilder(publishers.Limits).WhyIllegal(sealer.Wrap(envelope, template with { Payload = new byte[partBytes] }))
            is { } reason)
        {
            throw new ArgumentException(reason, nameof(template));
        }

        List<byte> hashes = [];
        Queue<(Task Certified, byte[] Buffer, long End)> inFlight = new();
        long length = 0;
        for (int part = 0; ; part++)
        {
            byte[] buffer = inFlight.Count < InFlightMax ? new byte[partBytes] : await NextCertifiedAsync().ConfigureAwait(false);

            // Reading a pipe cannot be cancelled, only left alone.
            int count = await content.ReadAtLeastAsync(buffer, partBytes, throwOnEndOfStream: false, cancellationToken).AsTask()
                .WaitAsync(cancellationToken).ConfigureAwait(false);
            if (count == 0)
            {
                break;
            }

            hashes.AddRange(SHA256.HashData(buffer.AsSpan(0, count)));
            if (Manifest.HeadBytes + hashes.Count > partBytes)
            {
                throw new ArgumentException($"A large message can have at most {length} bytes in this cluster.", nameof(content));
            }

            Message message = new(buffer.AsMemory(0, count)) { Subject = template.Subject, Key = template.Key };
            Message wrapped = sealer.Wrap(new Envelope { Transfer = envelope.Transfer, Part = part }, message);

            // A short last part would otherwise show up in the receipt of a message beside it.
            ReceiptNeed receipt = count < FormatLimits.ChunkBytesTarget ? ReceiptNeed.OwnChunk : ReceiptNeed.None;
            inFlight.Enqueue((publishers.SendAsync(topic, wrapped, receipt, cancellationToken), buffer, length += count));
            if (count < partBytes)
            {
                break;
            }
        }

        while (inFlight.Count > 0)
        {
            await NextCertifiedAsync().ConfigureAwait(false);
        }

        Message manifest = template with { Payload = new Manifest(length, partBytes, hashes.ToArray()).Encode() };
        return sealer.Wrap(envelope, manifest);

        async Task<byte[]> NextCertifiedAsync()
        {
            (Task certified, byte[] buffer, long end) = inFlight.Dequeue();
            await certified.ConfigureAwait(false);
            progress?.Report(end);
            return buffer;
        }
    }
}
