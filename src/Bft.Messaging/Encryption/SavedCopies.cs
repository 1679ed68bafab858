using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Lets a bridge save an encrypted message as it was signed, and read it later.</summary>
public static class SavedCopies
{
    /// <summary>Returns the content without the envelope, or null if this client's keys do not open the message.</summary>
    public static Message? TryDecrypt(this MessageBus bus, Topic topic, PublicKey publisher, in Message message)
    {
        ArgumentNullException.ThrowIfNull(bus);
        byte[] context = SealedMessage.ContextOf(bus.Client.Cluster.Committee.Cluster, publisher, topic);
        Message plain = bus.Encryption.Open(message, context, out MessageError? error);
        return error is null ? plain : null;
    }
}
