using System.Buffers;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>O17: an ordered topic whose batches have waited at a witness for so many seconds without a cut.</summary>
internal readonly record struct StalledOrder(Topic Topic, long Seconds)
{
    public static bool TryRead(in ReadOnlySequence<byte> bytes, out StalledOrder order)
    {
        ReadOnlySequence<byte> topic = default;
        long seconds = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref topic) || reader.Number(2, ref seconds);
        }

        bool read = reader.IsWhole & topic.TryTopic(out Topic name);
        order = new StalledOrder(name, seconds);
        return read;
    }

    public V1.StalledOrder ToMessage() => new() { Topic = Topic.Name, Seconds = (ulong)Seconds };
}
