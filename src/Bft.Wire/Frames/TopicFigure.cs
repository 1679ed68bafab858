using System.Buffers;
using Bft.Protocol.Model;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>Reads the messages of a status that have a topic as their first field, and a number as their second.</summary>
internal static class TopicFigure
{
    public static bool TryRead(in ReadOnlySequence<byte> bytes, out Topic topic, out long number)
    {
        ReadOnlySequence<byte> name = default;
        number = 0;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref name) || reader.Number(2, ref number);
        }

        return reader.IsWhole & name.TryTopic(out topic);
    }
}
