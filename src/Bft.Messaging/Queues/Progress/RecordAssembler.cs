namespace Bft.Messaging;

/// <summary>Joins the parts of group records, for each stream of the group's topic.</summary>
internal sealed class RecordAssembler
{
    private readonly Dictionary<StreamKey, Unfinished> _unfinished = []; // bound: twice RecordCodec.BytesMax in all
    private long _bytes;

    /// <summary>Tells whether a part is the next one of the stream's unfinished record.</summary>
    public bool Continues(StreamKey stream, ulong sequence, RecordPart part) =>
        _unfinished.TryGetValue(stream, out Unfinished? record) && part.Number == record.Parts && sequence <= record.Sequence + 1;

    /// <summary>Returns the record's bytes with its last part. Parts whose record began before a gap are left out.</summary>
    public byte[]? Add(StreamKey stream, ulong sequence, RecordPart part)
    {
        bool isNext = Continues(stream, sequence, part);
        Unfinished? record = Remove(stream);
#if PLANTED
        if (part.Number == 0 && record is not null && Crypto.Planted.Is("group-joins-two-records"))
        {
            record.Parts = 0;
        }
        else
#endif
        if (part.Number == 0)
        {
            record = new Unfinished();
        }
        else if (record is null || !isNext)
        {
            return null;
        }

        record.Bytes.AddRange(part.Bytes.Span);
        (record.Parts, record.Sequence) = (record.Parts + 1, sequence);
        if (part.IsLast)
        {
            return [.. record.Bytes];
        }

        if (record.Bytes.Count <= RecordCodec.BytesMax)
        {
            // Members that crashed in the middle of a record never finish it, so theirs make room.
            while (_bytes > RecordCodec.BytesMax)
            {
                Remove(_unfinished.Keys.First());
            }

            _unfinished.Add(stream, record);
            _bytes += record.Bytes.Count;
        }

        return null;
    }

    private Unfinished? Remove(StreamKey stream)
    {
        _bytes -= _unfinished.Remove(stream, out Unfinished? record) ? record.Bytes.Count : 0;
        return record;
    }

    private sealed class Unfinished
    {
        public List<byte> Bytes { get; } = []; // bound: RecordCodec.BytesMax and one part

        public int Parts { get; set; }

        public ulong Sequence { get; set; }
    }
}
