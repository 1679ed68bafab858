using System.Buffers;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>How much of one share of a <c>retainBytes</c> is used at a witness.</summary>
/// <param name="Kind">What it counts. It is a name, so that a client can show the kinds of a later release.</param>
/// <param name="Owner">The organisation whose <c>retainBytes</c> it is. It is empty for a topic's own.</param>
/// <param name="Sender">The organisation whose part it is. It is empty if all senders count.</param>
/// <param name="Topic">The topic, if the limit is a topic's own.</param>
/// <param name="UsedBytes">It can be above the limit.</param>
/// <param name="LimitBytes">The share's size.</param>
internal readonly record struct ShareUse(string Kind, string Owner, string Sender, Topic? Topic, long UsedBytes, long LimitBytes)
{
    /// <summary>It is the same for this share at every witness and time.</summary>
    public (string, string, string, Topic?) Id => (Kind, Owner, Sender, Topic);

    public double Ratio => (double)UsedBytes / Math.Max(1, LimitBytes);

    public bool IsHalfUsed => Ratio >= 0.5;

    public static bool TryRead(in ReadOnlySequence<byte> bytes, out ShareUse use)
    {
        ReadOnlySequence<byte> kind = default, owner = default, sender = default, topic = default;
        long used = 0, limit = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref kind) || reader.Bytes(2, ref owner) || reader.Bytes(3, ref sender) || reader.Bytes(4, ref topic)
                || reader.Number(5, ref used) || reader.Number(6, ref limit);
        }

        Topic name = default;
        bool read = reader.IsWhole & kind.TryText(out string kindName) & owner.TryText(out string ownerName)
            & sender.TryText(out string senderName) & (topic.IsEmpty || topic.TryTopic(out name));
        use = new ShareUse(kindName, ownerName, senderName, topic.IsEmpty ? null : name, used, limit);
        return read;
    }

    public V1.ShareUse ToMessage() => new()
    {
        Kind = Kind,
        Owner = Owner,
        Sender = Sender,
        Topic = Topic?.Name ?? "",
        UsedBytes = (ulong)UsedBytes,
        LimitBytes = (ulong)LimitBytes,
    };
}
