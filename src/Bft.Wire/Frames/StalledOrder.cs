using System.Buffers;
using Bft.Protocol.Model;

namespace Bft.Wire.Frames;

/// <summary>O17: an ordered topic whose batches have waited at a witness for so many seconds without a cut.</summary>
internal readonly record struct StalledOrder(Topic Topic, long Seconds)
{
    public static bool TryRead(in ReadOnlySequence<byte> bytes, out StalledOrder order)
    {
        bool read = TopicFigure.TryRead(bytes, out Topic name, out long seconds);
        order = new StalledOrder(name, seconds);
        return read;
    }

    public V1.StalledOrder ToMessage() => new() { Topic = Topic.Name, Seconds = (ulong)Seconds };
}
