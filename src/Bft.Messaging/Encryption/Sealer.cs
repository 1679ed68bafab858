using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Adds the envelope to messages for one topic, and encrypts them if it has a key.</summary>
internal sealed record Sealer(ContentKey? Key, byte[] Context)
{
    public static Sealer Plain { get; } = new(null, []);

    public Message Wrap(Envelope envelope, in Message message) =>
        Key is null ? envelope.Wrap(message) : SealedMessage.Seal(envelope, message, Key, Context);
}
