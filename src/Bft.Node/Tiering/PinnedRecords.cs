using System.Buffers.Binary;
using System.Globalization;
using Bft.Storage;

namespace Bft.Node;

/// <summary>
/// A small file with the records of an evicted segment that must stay local: the tips of idle streams, and batches that
/// are not certified yet. Publishers and live readers need them, also while the store is down.
/// </summary>
/// <remarks>
/// The file holds a count, one row for each record (offset in the segment, length, offset in this file) and the
/// records. It has no checksum, because the journal checks each record that it reads.
/// </remarks>
internal static class PinnedRecords
{
    private const string Suffix = ".pinned";
    private const int RowBytes = 12;

    public static string NameOf(long segment) => segment.ToString("D16", CultureInfo.InvariantCulture) + Suffix;

    public static IEnumerable<long> Segments(IDisk disk) => disk.List()
        .Where(name => name.EndsWith(Suffix, StringComparison.Ordinal))
        .Select(name => long.TryParse(name.AsSpan(..^Suffix.Length), NumberStyles.None, CultureInfo.InvariantCulture, out long segment) ? segment : 0)
        .Where(segment => segment > 0);

    /// <summary>Replaces the file of a segment. The caller flushes the directory.</summary>
    public static void Write(IDisk disk, long segment, IReadOnlyList<JournalPosition> records, Action<JournalPosition, byte[]> read)
    {
        DurableFile.Replace(disk, NameOf(segment), TierFiles.Temporary, file =>
        {
            byte[] table = new byte[sizeof(int) + (records.Count * RowBytes)];
            BinaryPrimitives.WriteInt32LittleEndian(table, records.Count);
            long end = table.Length;
            foreach ((int index, JournalPosition record) in records.OrderBy(record => record.Offset).Index())
            {
                Span<byte> row = table.AsSpan(sizeof(int) + (index * RowBytes));
                BinaryPrimitives.WriteUInt32LittleEndian(row, (uint)record.Offset);
                BinaryPrimitives.WriteInt32LittleEndian(row[4..], record.Length);
                BinaryPrimitives.WriteUInt32LittleEndian(row[8..], (uint)end);
                byte[] bytes = new byte[record.Length];
                read(record, bytes);
                file.Write(end, [bytes]);
                end += bytes.Length;
            }

            file.Write(0, [table]);
        });
    }

    /// <summary>Returns false unless the file has this record undamaged.</summary>
    public static bool TryRead(IDisk disk, JournalPosition record, Span<byte> destination)
    {
        try
        {
            using IDiskFile file = disk.Open(NameOf(record.Segment));
            return Find(file, record) is { } offset && file.Read(offset, destination) == destination.Length
                && Checksum.Of(destination) == record.Checksum;
        }
        catch (DiskException)
        {
            return false;
        }
    }

    /// <summary>Drops the records that need not stay any longer, and fetches the ones that were lost.</summary>
    public static void Refresh(SegmentTier tier, TierPlan plan, long segment)
    {
        if (!plan.Pinned.TryGetValue(segment, out List<JournalPosition>? records))
        {
            tier.Disk.DeleteIfPresent(NameOf(segment));
        }
        else if (tier.Evicted.Contains(segment) && !tier.IsMissing(segment) && !Fits(tier.Disk, segment, records))
        {
            Write(tier.Disk, segment, records, (record, bytes) => tier.Read(record, bytes));
            tier.Disk.FlushDirectory();
        }
    }

    /// <summary>Tells whether the file has all these records, and not much more.</summary>
    private static bool Fits(IDisk disk, long segment, List<JournalPosition> records)
    {
        if (!records.TrueForAll(record => TryRead(disk, record, new byte[record.Length])))
        {
            return false;
        }

        using IDiskFile file = disk.Open(NameOf(segment));
        return file.Length <= BlockHeader.Alignment + (2 * records.Sum(record => (long)record.Length + RowBytes));
    }

    private static long? Find(IDiskFile file, JournalPosition record)
    {
        Span<byte> row = stackalloc byte[RowBytes];
        long low = 0;
        long high = file.Read(0, row) == RowBytes ? BinaryPrimitives.ReadInt32LittleEndian(row) : 0;
        while (low < high)
        {
            long middle = (low + high) / 2;
            if (file.Read(sizeof(int) + (middle * RowBytes), row) < RowBytes)
            {
                return null;
            }

            uint offset = BinaryPrimitives.ReadUInt32LittleEndian(row);
            if (offset == record.Offset)
            {
                return BinaryPrimitives.ReadUInt32LittleEndian(row[8..]);
            }

            (low, high) = offset < record.Offset ? (middle + 1, high) : (low, middle);
        }

        return null;
    }
}
