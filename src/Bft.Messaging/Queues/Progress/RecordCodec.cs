using System.IO.Compression;

namespace Bft.Messaging;

/// <summary>One message of a group record of version 2.</summary>
/// <param name="Number">Its place in the record, from 0.</param>
/// <param name="IsLast">Whether the record ends with it.</param>
/// <param name="IsCompressed">Whether the joined parts are compressed.</param>
/// <param name="Bytes">Its share of the record.</param>
internal readonly record struct RecordPart(int Number, bool IsLast, bool IsCompressed, ReadOnlyMemory<byte> Bytes);

/// <summary>Writes and reads group records of version 2. docs/design/wire.md has the layout.</summary>
internal static class RecordCodec
{
    public const byte Version = 2;

    /// <summary>The largest record, before and after compression.</summary>
    public const int BytesMax = 128 << 20;

    private const int PartHeadBytes = 1 + 1 + sizeof(int);
    private const int CompressedFrom = 1024;
    private const byte LastPart = 1, Compressed = 2;
    private const byte Leaving = 1, WantsSnapshot = 4, Snapshot = 8, AllTopics = 16, Claims = 32;

    /// <summary>Returns the payloads of the record's messages.</summary>
    /// <param name="record">The record.</param>
    /// <param name="payloadBytesMax">The longest payload.</param>
    /// <param name="term">The writer's term, as the <see cref="TermHeader"/> of the messages names it.</param>
    public static IReadOnlyList<byte[]> Encode(ProgressRecord record, int payloadBytesMax, long term = 0)
    {
        using MemoryStream plain = new(), packed = new();
        using BinaryWriter writer = new(plain);
        Write(writer, record, term);
        bool isCompressed = plain.Length >= CompressedFrom;
        if (isCompressed)
        {
            using DeflateStream deflate = new(packed, CompressionLevel.Optimal, leaveOpen: true);
            plain.WriteTo(deflate);
        }

        MemoryStream whole = isCompressed ? packed : plain;
        ReadOnlySpan<byte> rest = whole.GetBuffer().AsSpan(0, (int)whole.Length);
        List<byte[]> parts = [];
        while (!rest.IsEmpty)
        {
            int length = Math.Min(rest.Length, payloadBytesMax - PartHeadBytes);
            int flags = (length == rest.Length ? LastPart : 0) | (isCompressed ? Compressed : 0);
            parts.Add([Version, (byte)flags, .. BitConverter.GetBytes(parts.Count), .. rest[..length]]);
            rest = rest[length..];
        }

        return parts;
    }

    public static RecordPart? TryParsePart(ReadOnlyMemory<byte> payload) =>
        payload.Span is [Version, <= (LastPart | Compressed) and byte flags, _, _, _, < 128, ..]
            ? new RecordPart(
                BitConverter.ToInt32(payload.Span[2..]), (flags & LastPart) != 0, (flags & Compressed) != 0, payload[PartHeadBytes..])
            : null;

    /// <summary>Returns null unless the joined parts are a whole record. The record refers to the array.</summary>
    public static ProgressRecord? TryParse(byte[] joined, bool isCompressed, long term)
    {
        try
        {
            ArraySegment<byte> bytes = isCompressed ? Inflate(joined) : joined;
            using BinaryReader reader = new(new MemoryStream(bytes.Array!, 0, bytes.Count));
            ProgressRecord record = Read(reader, bytes.Array!, term);
            return reader.BaseStream.Position == bytes.Count ? record : null;
        }
        catch (Exception error) when (error is IOException or InvalidDataException or FormatException)
        {
            return null;
        }
    }

    private static ArraySegment<byte> Inflate(byte[] packed)
    {
        using DeflateStream inflate = new(new MemoryStream(packed), CompressionMode.Decompress);
        using MemoryStream plain = new();
        Span<byte> buffer = stackalloc byte[4096];
        for (int count; (count = inflate.Read(buffer)) > 0;)
        {
            plain.Write(plain.Length + count <= BytesMax ? buffer[..count] : throw new InvalidDataException());
        }

        return new ArraySegment<byte>(plain.GetBuffer(), 0, (int)plain.Length);
    }

    private static void Write(BinaryWriter writer, ProgressRecord record, long term)
    {
        MemberState member = record.Member;
        bool hasClaims = record.Sections.Any(section => section.Claim != SubjectClaim.Any);
        writer.Write((byte)((member.IsLeaving ? Leaving : 0) | (member.WantsSnapshot ? WantsSnapshot : 0)
            | (record.Snapshot is null ? 0 : Snapshot) | (record.Snapshot?.HasAllTopics == true ? AllTopics : 0) | (hasClaims ? Claims : 0)));
        writer.Write(member.Run);
        writer.Write(member.IsLeading ? ulong.MaxValue : 0);
        foreach (long number in (long[])[member.Number, member.TimeMs, 0, 0, 0])
        {
            writer.Write7BitEncodedInt64(number);
        }

        writer.Write7BitEncodedInt64(record.Snapshot?.Covers.Count ?? 0);
        foreach ((StreamKey stream, ulong next) in record.Snapshot?.Covers ?? new Dictionary<StreamKey, ulong>())
        {
            SectionCodec.Write(writer, stream);
            writer.Write7BitEncodedInt64((long)next);
        }

        ProgressSection[] sections = [.. record.Sections.SelectMany(Split)];
        writer.Write7BitEncodedInt64(sections.Length);
        foreach (ProgressSection section in sections)
        {
            SectionCodec.Write(writer, section, term);
        }

        foreach (ProgressSection section in hasClaims ? record.Sections : [])
        {
            writer.Write(section.Claim);
        }
    }

    /// <summary>
    /// A topic's unhandled jobs follow its section as the finished ranges of a second one. They are finished too, so a
    /// reader that does not tell the two apart has the right progress.
    /// </summary>
    private static ProgressSection[] Split(ProgressSection section) =>
        section.Unhandled.Any() ? [section, new(section.Subject, section.Generation, section.Unhandled, [])] : [section];

    private static List<ProgressSection> Join(List<ProgressSection> read)
    {
        List<ProgressSection> sections = new(read.Count);
        foreach (ProgressSection section in read)
        {
            if (sections is [.., var last] && last.Subject == section.Subject && last.Generation == section.Generation)
            {
                sections[^1] = last with { Unhandled = section.Finished };
            }
            else
            {
                sections.Add(section);
            }
        }

        return sections;
    }

    private static ProgressRecord Read(BinaryReader reader, byte[] bytes, long term)
    {
        int flags = RecordFields.Bounded(reader.ReadByte(), (2 * Claims) - 1);
        MemberState member = new()
        {
            IsLeaving = (flags & Leaving) != 0,
            WantsSnapshot = (flags & WantsSnapshot) != 0,
            Run = reader.ReadUInt64(),
            IsLeading = reader.ReadUInt64() != 0,
            Number = reader.ReadNumber(long.MaxValue),
            TimeMs = reader.ReadNumber(SectionCodec.TimeMsMax),
        };

        // Two numbers and a list are unused.
        reader.ReadNumber(Mark.NumberMax);
        reader.ReadNumber(Mark.NumberMax);
        List(reader, BytesMax, reader.ReadUInt64);
        Dictionary<StreamKey, ulong> covers = [];
        for (long count = reader.ReadNumber(BytesMax); count > 0; count--)
        {
            covers[SectionCodec.ReadStream(reader)] = (ulong)reader.ReadNumber(long.MaxValue);
        }

        List<ProgressSection> sections = Join(List(reader, 2 * GroupLog.TopicsMax, () => SectionCodec.Read(reader, bytes, term)));
        for (int i = 0; (flags & Claims) != 0 && i < sections.Count; i++)
        {
            sections[i] = sections[i] with { Claim = reader.ReadString() };
        }

        return new ProgressRecord(member, sections, (flags & Snapshot) == 0 ? null : new SnapshotScope(covers, (flags & AllTopics) != 0));
    }

    /// <summary>The list grows with what is read, so a false count allocates nothing.</summary>
    private static List<T> List<T>(BinaryReader reader, int countMax, Func<T> read)
    {
        List<T> items = [];
        for (long count = reader.ReadNumber(countMax); count > 0; count--)
        {
            items.Add(read());
        }

        return items;
    }
}
