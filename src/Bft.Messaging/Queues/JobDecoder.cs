using Bft.Client;

namespace Bft.Messaging;

/// <summary>Turns a delivery into what the queue must know of it, and into its content.</summary>
internal static class JobDecoder
{
    /// <summary>About what the objects of a message take beside its bytes.</summary>
    private const int OverheadBytes = 512;

    /// <summary>Only what is not encrypted counts, because all members must agree, whether or not they can open the message.</summary>
    public static int PartitionOf(in Delivery delivery) => Partitions.Of(
        delivery.Message.Key.IsEmpty ? Envelope.TransferIn(delivery.Message) : delivery.Message.Key.Span, delivery.MessagePosition);

    public static JobRange RangeOf(in Delivery delivery) =>
        JobId.Of(delivery.MessagePosition).Range(endsBatch: delivery.Position == delivery.Batch.Count - 1);

    /// <summary>Returns null for a part of a large message, which is no job. The content of a large message is null.</summary>
    public static (JobFacts Facts, ReceivedMessage? Content)? Decode(MessageBus bus, in Delivery delivery)
    {
        if (!Envelope.TransferIn(delivery.Message).IsEmpty && Envelope.Read(delivery.Message, out Envelope envelope) is null
            && envelope.Part is not null)
        {
            return null;
        }

        ReceivedMessage message = MessageDecoder.DecodeWhole(bus, delivery);
        int bytes = message.Payload.Length + message.Key.Length + message.Headers.Sum(header => header.Name.Length + header.Value.Length);
        JobFacts facts = new(
            JobId.Of(delivery.MessagePosition),
            DueMs: message.Envelope.Due?.ToUnixTimeMilliseconds() ?? 0,
            Key: message.Key.IsEmpty ? 0 : Math.Max(Partitions.HashOf(message.Key.Span), 1),
            Bytes: OverheadBytes + (message.IsLarge ? 0 : bytes),
            (byte)PartitionOf(delivery),
            EndsBatch: delivery.Position == delivery.Batch.Count - 1,
            message.IsLarge);
        return (facts, message.IsLarge ? null : message);
    }
}
