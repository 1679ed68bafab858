using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>One offset for each stream and partition. Tables merge by taking the higher offset, in any order.</summary>
internal sealed class OffsetTable
{
    /// <summary>A record of the default size limit cannot list more.</summary>
    public const int StreamsMax = 40_000;

    private readonly Dictionary<StreamId, Offset[]> _rows = []; // bound: the topic's streams, and StreamsMax from other members

    public IEnumerable<StreamId> Streams => _rows.Keys;

    public Offset this[StreamId stream, int partition]
    {
        get => _rows.TryGetValue(stream, out Offset[]? row) ? row[partition] : default;
        set
        {
            if (!_rows.TryGetValue(stream, out Offset[]? row))
            {
                _rows.Add(stream, row = new Offset[Partitions.Count]);
            }

            row[partition] = value;
        }
    }

    /// <exception cref="IOException">The bytes end early.</exception>
    /// <exception cref="InvalidDataException">They are no table.</exception>
    public static OffsetTable Read(BinaryReader reader)
    {
        OffsetTable table = new();
        for (int streams = RecordFields.Bounded(reader.ReadInt32(), StreamsMax); streams > 0; streams--)
        {
            StreamId stream = RecordFields.ReadStream(reader);
            for (int groups = RecordFields.Bounded(reader.ReadByte(), Partitions.Count); groups > 0; groups--)
            {
                (ulong mask, Offset offset) = (reader.ReadUInt64(), RecordFields.ReadOffset(reader));
                foreach (int partition in Partitions.In(mask))
                {
                    table[stream, partition] = offset;
                }
            }
        }

        return table;
    }

    public bool HasRoomFor(StreamId stream) => _rows.Count < StreamsMax || _rows.ContainsKey(stream);

    /// <summary>Returns the offset of each partition in a stream.</summary>
    public IEnumerable<Offset> RowOf(StreamId stream) => Enumerable.Range(0, Partitions.Count).Select(partition => this[stream, partition]);

    public bool Covers(MessagePosition message, int partition) => Offset.Before(message) < this[message.Stream, partition];

    public void Raise(StreamId stream, int partition, Offset offset)
    {
        if (this[stream, partition] < offset)
        {
            this[stream, partition] = offset;
        }
    }

    /// <summary>Partitions with the same offset are written together, so an idle stream takes 53 bytes.</summary>
    public void Write(BinaryWriter writer)
    {
        writer.Write(_rows.Count);
        foreach ((StreamId stream, Offset[] row) in _rows)
        {
            RecordFields.Write(writer, stream);
            IGrouping<Offset, int>[] groups = [.. Partitions.In(Partitions.All).GroupBy(partition => row[partition]).Where(group => group.Key != default)];
            writer.Write((byte)groups.Length);
            foreach (IGrouping<Offset, int> group in groups)
            {
                writer.Write(group.Aggregate(0UL, (mask, partition) => mask | Partitions.Bit(partition)));
                writer.Write(group.Key.Sequence);
                writer.Write(group.Key.Index);
            }
        }
    }
}
