using System.Globalization;
using System.Text.Json.Serialization;
using Bft.Protocol.Bodies;

namespace Bft.Gateway;

/// <summary>A message on its way to one MQTT session or shared group. It changes under the state's lock.</summary>
internal sealed class Outgoing(DeliveryQueue queue, Entry entry) : ISaved
{
    public static readonly ValueKind<Saved> Kind = new("delivery", MqttStateJson.Default.SavedOutgoing);
    public static readonly ValueKind<SavedMessage> MessageKind = new("message", MqttStateJson.Default.SavedMessage);

    /// <summary>What a delivery counts for beside its message.</summary>
    private const int Overhead = 128;

    private bool _isSaved;

    public DeliveryQueue Queue { get; private set; } = queue;

    public Entry Entry => entry;

    /// <summary>Its place in the order of its queue.</summary>
    public long Number { get; private set; }

    public int Qos { get; set; }

    public bool IsRetained { get; set; }

    public bool IsRepeat { get; set; }

    public List<uint>? SubscriptionIds { get; set; }

    /// <summary>Is 0 until the message is sent. A session keeps it for a repeat.</summary>
    public ushort PacketId { get; set; }

    private StateStore State => Queue.State;

    public static Outgoing Restore(DeliveryQueue queue, Entry entry, long number, Saved saved)
    {
        Outgoing outgoing = new(queue, entry)
        {
            Qos = saved.Qos,
            IsRetained = saved.IsRetained,
            IsRepeat = saved.IsRepeat,
            SubscriptionIds = saved.SubscriptionIds is { } ids ? [.. ids] : null,
            PacketId = saved.PacketId,
            Number = number,
            _isSaved = true,
        };
        entry.SavedDeliveries++;
        outgoing.Count(1);
        return outgoing;
    }

    /// <summary>Adds what a matching filter asks for.</summary>
    public void Apply(Filter filter)
    {
        Qos = Math.Max(Qos, Math.Min(filter.Qos, MessageMap.QosOf(entry)));
        IsRetained |= filter.RetainAsPublished && entry.IsRetained;
        SubscriptionIds = filter.Id == 0 ? SubscriptionIds : [.. (SubscriptionIds ?? []).Append(filter.Id).Order()];
    }

    /// <summary>Is called when it enters its queue.</summary>
    public void OnQueued()
    {
        Number = Queue.NextNumber();
        Count(1);
        OnChanged();
    }

    /// <summary>Gives it to another shared group's queue, with its place in the order.</summary>
    public void MoveTo(DeliveryQueue other)
    {
        Queue = other;
        OnChanged();
    }

    public void OnChanged()
    {
        if (Queue.IsSaved && !entry.IsPurged)
        {
            State.SaveLater(this);
        }
    }

    /// <summary>Is called once, when it is acknowledged or given up.</summary>
    public void OnDone()
    {
        Count(-1);
        Unsave();
    }

    /// <summary>Takes the message out of the state at once, even if it is in flight.</summary>
    public void OnPurged()
    {
        entry.IsPurged = true;
        Unsave();
    }

    private void Unsave()
    {
        if (Queue.IsSaved)
        {
            State.CancelSave(this);
        }

        if (_isSaved)
        {
            _isSaved = false;
            State.Delete(Kind, KeyOf(Number));
            if (--entry.SavedDeliveries == 0)
            {
                State.Delete(MessageKind, KeyOf(entry.SavedAs));
            }
        }
    }

    public void Save()
    {
        if (!_isSaved && entry.SavedDeliveries++ == 0)
        {
            Message message = entry.SavedMessage;
            State.Put(MessageKind, KeyOf(entry.SavedAs = Queue.NextNumber()), new SavedMessage(
                entry.Topic.Name, entry.Publisher.ToString(), message.Subject, message.ContentType, message.Headers
                    ?? [], message.Payload, entry.Counter, entry.Place?.Position.ToString()));
        }

        _isSaved = true;
        State.Put(Kind, KeyOf(Number), new Saved(
            Queue.Key, entry.SavedAs, Qos, IsRetained, IsRepeat || PacketId != 0, SubscriptionIds?.ToArray(), Queue.IsShared ? default : PacketId));
    }

    private static string KeyOf(long number) => number.ToString(CultureInfo.InvariantCulture);

    private void Count(int change)
    {
        bool isOnly = (entry.Deliveries += change) == Math.Max(change, 0);
        Queue.Memory.QueuedBytes += change * (Overhead + (isOnly ? entry.Bytes : 0));
    }

    internal sealed record Saved(
        string Queue, long Message, int Qos, bool IsRetained, bool IsRepeat, uint[]? SubscriptionIds, ushort PacketId);

    internal sealed record SavedMessage(
        string Topic, string Publisher, string Subject, string ContentType, IReadOnlyList<MessageHeader> Headers,
        ReadOnlyMemory<byte> Payload, ulong Counter = 0,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? OrderPosition = null);
}
