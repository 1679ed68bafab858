using Bft.Client;

namespace Bft.Messaging;

/// <summary>Turns a delivery into what the queue must know of it, and into its content.</summary>
internal static class JobDecoder
{
    /// <summary>About what the objects of a message take beside its bytes.</summary>
    private const int OverheadBytes = 512;

    public static JobRange RangeOf(in Delivery delivery) =>
        JobId.Of(delivery.MessagePosition).Range(endsBatch: delivery.Position == delivery.Batch.Count - 1);

    /// <summary>Returns the hash of a job's plain key, or 0. It must not leave the process, because the key may be encrypted.</summary>
    public static ulong KeyOf(ReceivedMessage message) => message.Key.IsEmpty ? 0 : Math.Max(Hashes.Of(message.Key.Span), 1);

    /// <summary>Returns null for a part of a large message, which is no job.</summary>
    public static (JobFacts Facts, JobContent Content)? Decode(MessageBus bus, in Delivery delivery, BatchProof? proof)
    {
        if (!Envelope.TransferIn(delivery.Message).IsEmpty && Envelope.Read(delivery.Message, out Envelope envelope) is null
            && envelope.Part is not null)
        {
            return null;
        }

        ReceivedMessage message = MessageDecoder.DecodeWhole(bus, delivery);
        int bytes = message.Payload.Length + message.Key.Length + message.Headers.Sum(header => header.Name.Length + header.Value.Length);

        // The outer key of an encrypted message names its sender, so an encrypted key counts only within that sender's jobs.
        // If this leader cannot decrypt them, all of those that have a key run one at a time.
        ReadOnlySpan<byte> outer = delivery.Message.Key.Span;
        ulong key = message.Key.IsEmpty && outer.IsEmpty ? 0 : Math.Max(KeyOf(message) ^ Hashes.Mix(Hashes.Of(outer)), 1);
        JobFacts facts = new(
            JobId.Of(delivery.MessagePosition),
            DueMs: message.Envelope.Due?.ToUnixTimeMilliseconds() ?? 0,
            key,
            Bytes: OverheadBytes + bytes,
            EndsBatch: delivery.Position == delivery.Batch.Count - 1,
            message.IsLarge,
            IsOrdered: delivery.Batch.OrderPosition is not null);
        return (facts, new JobContent(message, proof));
    }
}
