using Bft.Client;
using Bft.Crypto;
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
        for (int streams = Bounded(reader.ReadInt32(), StreamsMax); streams > 0; streams--)
        {
            StreamId stream = ReadStream(reader);
            for (int groups = Bounded(reader.ReadByte(), Partitions.Count); groups > 0; groups--)
            {
                (ulong mask, Offset offset) = (reader.ReadUInt64(), ReadOffset(reader));
                foreach (int partition in Partitions.In(mask))
                {
                    table[stream, partition] = offset;
                }
            }
        }

        return table;
    }

    public static int Bounded(int number, int max) => number >= 0 && number <= max ? number : throw new InvalidDataException();

    public static StreamId ReadStream(BinaryReader reader)
    {
        Span<byte> id = stackalloc byte[Digest.Length];
        reader.ReadExactly(id);
        return new StreamId(new Digest(id));
    }

    public static Offset ReadOffset(BinaryReader reader) => Sequence.TryCreate(reader.ReadUInt64(), out Sequence sequence)
        ? new Offset(sequence.Value, Bounded(reader.ReadInt32(), int.MaxValue))
        : throw new InvalidDataException();

    public static void Write(BinaryWriter writer, StreamId stream)
    {
        Span<byte> id = stackalloc byte[Digest.Length];
        stream.Digest.CopyTo(id);
        writer.Write(id);
    }

    public bool HasRoomFor(StreamId stream) => _rows.Count < StreamsMax || _rows.ContainsKey(stream);

    public bool Covers(MessagePosition message, int partition) => Offset.Before(message) < this[message.Stream, partition];

    public void Raise(StreamId stream, int partition, Offset offset)
    {
        if (this[stream, partition] < offset)
        {
            this[stream, partition] = offset;
        }
    }

    /// <param name="other">The table to take higher offsets from.</param>
    /// <param name="above">If given, offsets that are not above this table's are left out.</param>
    public void Merge(OffsetTable other, OffsetTable? above = null)
    {
        foreach ((StreamId stream, Offset[] row) in other._rows.Where(row => _rows.Count < StreamsMax || _rows.ContainsKey(row.Key)))
        {
            for (int partition = 0; partition < row.Length; partition++)
            {
                if (above is null || row[partition] > above[stream, partition])
                {
                    Raise(stream, partition, row[partition]);
                }
            }
        }
    }

    /// <summary>Partitions with the same offset are written together, so an idle stream takes 53 bytes.</summary>
    public void Write(BinaryWriter writer)
    {
        writer.Write(_rows.Count);
        foreach ((StreamId stream, Offset[] row) in _rows)
        {
            Write(writer, stream);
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
