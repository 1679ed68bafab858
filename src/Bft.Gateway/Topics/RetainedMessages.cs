using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>The last retained message of each MQTT name in one topic. Use it under the hub's lock.</summary>
internal sealed class RetainedMessages(Hub hub, Topic topic)
{
    private readonly Dictionary<string, Entry> _last = new(StringComparer.Ordinal); // bound: Limits.RetainedBytesPerTopic
    private long _bytes;

    public IEnumerable<Entry> All => _last.Values;

    public void Apply(Entry entry)
    {
        if (entry.Name is not { } name)
        {
            return;
        }

        // Publishers have no common order, so between them the later claimed time wins.
        if (_last.TryGetValue(name, out Entry? old) && old.Publisher != entry.Publisher && old.Envelope.Time > entry.Envelope.Time)
        {
            return;
        }

        Remove(name);
        if (entry.Message.Payload.IsEmpty)
        {
            return;
        }

        if (_bytes + entry.Bytes > Limits.RetainedBytesPerTopic)
        {
            hub.Monitoring.OnDropped(topic, $"'{name}' is delivered but not retained, because the topic's retained messages are at their limit.");
            return;
        }

        _last[name] = entry;
        _bytes += entry.Bytes;
    }

    public Saved[] Snapshot()
    {
        foreach (Entry expired in _last.Values.Where(entry => entry.IsHidden).ToArray())
        {
            Remove(expired.Name!);
        }

        return [.. _last.Values.Select(entry => new Saved(
            entry.Publisher.ToString(), entry.Message.Subject, entry.Message.ContentType, entry.Message.Headers ?? [], entry.Message.Payload))];
    }

    public void Restore(Saved saved)
    {
        Message message = new(saved.Payload) { Subject = saved.Subject, ContentType = saved.ContentType, Headers = saved.Headers };
        _ = Envelope.Read(message, out Envelope envelope);
        Apply(new Entry
        {
            Topic = topic,
            Publisher = new PublicKey(Convert.FromHexString(saved.Publisher)),
            Message = message,
            Envelope = envelope,
            Name = hub.Names.NameOf(topic, saved.Subject),
        });
    }

    private void Remove(string name) => _bytes -= _last.Remove(name, out Entry? old) ? old.Bytes : 0;

    internal sealed record Saved(string Publisher, string Subject, string ContentType, IReadOnlyList<MessageHeader> Headers, ReadOnlyMemory<byte> Payload);
}
