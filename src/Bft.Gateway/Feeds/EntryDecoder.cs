using Bft.Client;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Makes entries of messages: it decrypts and names them. Thread-safe.</summary>
internal sealed class EntryDecoder(MessageBus bus, NameMap names, SerialNumbers numbers, Monitoring monitoring)
{
    /// <summary>Makes the entry of a message that a feed reads for the first time.</summary>
    public Entry DecodeNew(in Delivery delivery) => Entry.Of(delivery, bus, names, numbers.Next());

    /// <summary>Makes the entry of a message that is read again.</summary>
    public Entry Decode(in Delivery delivery) => Entry.Of(delivery, bus, names);

    /// <summary>Makes the entry of a saved message.</summary>
    public Entry Restore(Topic topic, PublicKey publisher, Message message)
    {
        Entry entry = Entry.Restore(topic, publisher, message, names, bus);
        if (entry.IsUndecryptable)
        {
            monitoring.OnUndecryptable(topic);
        }

        return entry;
    }
}
