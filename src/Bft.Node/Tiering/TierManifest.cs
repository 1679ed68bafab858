using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text;
using Bft.Storage;

namespace Bft.Node;

/// <summary>A segment whose upload was verified.</summary>
/// <param name="Length">The size in bytes.</param>
/// <param name="Version">The checksum of the object's ETag at that time.</param>
internal readonly record struct UploadedSegment(long Length, uint Version)
{
    public static UploadedSegment Of(StoredObject stored) =>
        new(stored.Length, Checksum.Of(Encoding.UTF8.GetBytes(stored.ETag)));
}

/// <summary>The durable record of what a data directory has in the object store. It is kept in two files.</summary>
/// <param name="Folder">The random name under which this directory's objects lie. A new directory gets a new one.</param>
/// <param name="Location">The store in which they lie.</param>
/// <param name="Segments">The segments that are there, by number.</param>
internal sealed record TierManifest(
    string Folder, string Location, ImmutableSortedDictionary<long, UploadedSegment> Segments)
{
    private const byte Version = 1;

    private static readonly string[] Names = ["tiering.1", "tiering.2"];

    private static ReadOnlySpan<byte> Magic => "BFTTIER"u8;

    /// <summary>Returns null if the directory has never used tiering.</summary>
    /// <exception cref="JournalDamageException">Both copies are damaged.</exception>
    /// <exception cref="JournalMismatchException">A newer program wrote it.</exception>
    public static TierManifest? Load(IDisk disk)
    {
        string[] present = [.. Names.Intersect(disk.List(), StringComparer.Ordinal)];
        return present.Length == 0
            ? null
            : present.Select(name => TryRead(disk, name)).FirstOrDefault(manifest => manifest is not null)
                ?? throw new JournalDamageException(
                    present[0], 0, "no copy of the list of segments in the object store is readable.");
    }

    public static void Delete(IDisk disk)
    {
        foreach (string name in Names)
        {
            disk.DeleteIfPresent(name);
        }

        disk.FlushDirectory();
    }

    public string KeyOf(long segment) => $"{Folder}/{SegmentName.Of(segment)}";

    /// <summary>Replaces both copies. After a crash in between, either of them may be read.</summary>
    public void Save(IDisk disk)
    {
        byte[] bytes = Encode();
        foreach (string name in Names)
        {
            DurableFile.Replace(disk, name, TierFiles.Temporary, file => file.Write(0, [bytes]));
        }

        disk.FlushDirectory();
    }

    private static TierManifest? TryRead(IDisk disk, string name)
    {
        byte[] bytes;
        try
        {
            using IDiskFile file = disk.Open(name);
            bytes = new byte[Math.Min(file.Length, Array.MaxLength)];
            file.Read(0, bytes);
        }
        catch (DiskException refused) when (!refused.IsWrongPlace)
        {
            return null;
        }

        int end = bytes.Length - sizeof(uint);
        if (end <= Magic.Length || !bytes.AsSpan().StartsWith(Magic)
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes.AsSpan(end)) != Checksum.Of(bytes.AsSpan(0, end)))
        {
            return null;
        }

        using BinaryReader reader = new(new MemoryStream(bytes, Magic.Length, end - Magic.Length));
        if (reader.ReadByte() is var version and not Version)
        {
            throw new JournalMismatchException(
                name, $"it has format version {version}, but this program reads version {Version}.");
        }

        try
        {
            // Objects that the manifest does not list get deleted, so a copy counts only if all of it was understood.
            TierManifest manifest = Read(reader);
            return manifest.Encode().AsSpan().SequenceEqual(bytes) ? manifest : null;
        }
        catch (Exception malformed) when (malformed is IOException or FormatException)
        {
            return null;
        }
    }

    private static TierManifest Read(BinaryReader reader)
    {
        (string folder, string location) = (reader.ReadString(), reader.ReadString());
        ImmutableSortedDictionary<long, UploadedSegment>.Builder segments =
            ImmutableSortedDictionary.CreateBuilder<long, UploadedSegment>();
        for (int left = reader.ReadInt32(); left > 0; left--)
        {
            (long segment, long length) = (reader.Read7BitEncodedInt64(), reader.Read7BitEncodedInt64());
            segments[segment] = segment is > 0 and <= SegmentName.NumberMax && length >= 0
                ? new UploadedSegment(length, reader.ReadUInt32())
                : throw new FormatException("The manifest lists a segment that cannot exist.");
        }

        return new TierManifest(folder, location, segments.ToImmutable());
    }

    private byte[] Encode()
    {
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream);
        writer.Write(Magic);
        writer.Write(Version);
        writer.Write(Folder);
        writer.Write(Location);
        writer.Write(Segments.Count);
        foreach ((long segment, UploadedSegment uploaded) in Segments)
        {
            writer.Write7BitEncodedInt64(segment);
            writer.Write7BitEncodedInt64(uploaded.Length);
            writer.Write(uploaded.Version);
        }

        writer.Write(Checksum.Of(stream.GetBuffer().AsSpan(0, (int)stream.Length)));
        return stream.ToArray();
    }
}
