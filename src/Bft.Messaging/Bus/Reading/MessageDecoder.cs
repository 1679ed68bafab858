using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Turns deliveries into messages: reads the envelope, decrypts, and assembles large messages from their parts.</summary>
/// <param name="bus">The bus.</param>
/// <param name="folder">The folder of the cursor's spool, or null if there is no cursor.</param>
internal sealed class MessageDecoder(MessageBus bus, string? folder) : IDisposable
{
    private Spool? _spool;

    /// <summary>Further parts are not stored. A job has reserved only the length that its manifest claims.</summary>
    public long PartBytesLeft { get; set; } = long.MaxValue;

    /// <summary>Decodes a message that does not belong to a large one.</summary>
    public static ReceivedMessage DecodeWhole(MessageBus bus, in Delivery delivery)
    {
        Message content = Open(bus, delivery, out Envelope envelope, out MessageError? error);
        return new ReceivedMessage(bus, delivery, envelope, content, error ?? (envelope.Transfer is null ? null : Incomplete));
    }

    /// <summary>Returns null for a part of a large message.</summary>
    /// <param name="delivery">The delivery.</param>
    /// <param name="large">The large message that the part or the manifest belongs to.</param>
    /// <exception cref="IOException">A part could not be stored.</exception>
    public ReceivedMessage? Decode(in Delivery delivery, out SpooledMessage? large)
    {
        large = null;
        Message content = Open(bus, delivery, out Envelope envelope, out MessageError? error);
        if (envelope.Transfer is not { } transfer)
        {
            return new ReceivedMessage(bus, delivery, envelope, content, error);
        }

        // A bad part is reported once, with its manifest.
        if (envelope.Part is { } part)
        {
            PartBytesLeft -= content.Payload.Length;
            large = error is null && PartBytesLeft >= 0 ? SpoolFor(delivery)
                .Add(delivery.Publisher, transfer, part, content.Payload, delivery.Incarnation.Counter) : null;
            return null;
        }

        Manifest? manifest = error is null ? Manifest.TryParse(content.Payload.ToArray()) : null;
        large = SpoolFor(delivery).Complete(delivery.Publisher, transfer, manifest, out bool isWhole);
        return new ReceivedMessage(bus, delivery, envelope, content with { Payload = default }, error ?? (isWhole ? null : ErrorOf(manifest)))
        {
            Large = large,
            Manifest = isWhole ? manifest : null,
        };
    }

    public void OnPurged(TopicPurged purge) =>
        (_spool ??= Directory.Exists(folder) ? new Spool(bus, purge.Topic, folder) : null)?.Purge(purge.Counter);

    public void Dispose() => _spool?.Dispose();

    private static MessageError Incomplete { get; } = new(
        MessageErrorKind.IncompleteParts, "Parts of the large message are missing or wrong. They may have been deleted, or exceeded the spool's limit.");

    private MessageError ErrorOf(Manifest? manifest) =>
        manifest is not null && Spool.CostOf(manifest) is var needed && needed > bus.Options.SpoolBytesPerSenderMax
            ? new MessageError(MessageErrorKind.IncompleteParts, FormattableString.Invariant(
                $"The large message exceeds the spool's limit. Read it with --spool-bytes {needed} (SpoolBytesPerSenderMax in C#)."))
            : Incomplete;

    private Spool SpoolFor(in Delivery delivery) => _spool ??= new Spool(bus, delivery.Topic, folder);

    private static Message Open(MessageBus bus, in Delivery delivery, out Envelope envelope, out MessageError? error)
    {
        string? malformed = Envelope.Read(delivery.Message, out envelope);
        error = delivery.Error != DecodeError.None ? new MessageError(MessageErrorKind.Undecodable, $"The message cannot be decoded ({delivery.Error}).")
            : malformed is not null ? new MessageError(MessageErrorKind.MalformedHeader, malformed)
            : null;
        return envelope.IsSealed ? bus.Encryption.Open(delivery, out error) : delivery.Message;
    }
}
