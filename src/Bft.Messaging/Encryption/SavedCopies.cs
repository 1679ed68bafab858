using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Lets a bridge save an encrypted message as it was signed, and read it later.</summary>
internal static class SavedCopies
{
    /// <summary>Returns the content without the envelope, or null if this client's keys do not open the message.</summary>
    /// <remarks>The copy needs only the subject, the headers and the payload.</remarks>
    public static Message? TryDecrypt(this MessageBus bus, Topic topic, PublicKey publisher, in Message message)
    {
        ArgumentNullException.ThrowIfNull(bus);
        byte[] context = SealedMessage.ContextOf(bus.Client.Cluster.Committee.Cluster, publisher, topic);
        Message plain = bus.Encryption.Open(message, context, out MessageError? error);
        if (error is { Kind: MessageErrorKind.Undecryptable } && message.Key.IsEmpty)
        {
            plain = bus.Encryption.Open(message with { Key = SealedMessage.OuterKeyOf(context) }, context, out error);
        }

        return error is null ? plain : null;
    }

    /// <summary>Returns a function that encrypts a decrypted message again, for <see cref="TryDecrypt"/> with this client's keys.</summary>
    /// <returns>Null if this host has no encryption key. The function takes a message with its envelope, and is not thread-safe.</returns>
    public static Func<Topic, PublicKey, Message, Message>? CreateEncryptor(this MessageBus bus)
    {
        ArgumentNullException.ThrowIfNull(bus);
        if (bus.Encryption.NewestOwnKey is not { } own)
        {
            return null;
        }

        Dictionary<(Topic, PublicKey), ContentKey> keys = []; // bound: the caller's messages
        return (topic, publisher, message) =>
        {
            byte[] context = SealedMessage.ContextOf(bus.Client.Cluster.Committee.Cluster, publisher, topic);
            if (!keys.TryGetValue((topic, publisher), out ContentKey? key))
            {
                key = keys[(topic, publisher)] = ContentKey.Create([own], context);
            }

            _ = Envelope.Read(message, out Envelope envelope);
            MessageHeader[] headers = [.. message.Headers?.Where(header => !Envelope.IsReserved(header.Name)) ?? []];
            return SealedMessage.Seal(envelope, message with { Headers = headers }, key, context);
        };
    }
}
