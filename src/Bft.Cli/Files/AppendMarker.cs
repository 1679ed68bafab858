using System.Buffers.Binary;
using Bft.Storage;

namespace Bft.Cli.Files;

/// <summary>A small file that describes the append in progress, so that the next run can undo one that a crash cut short.</summary>
/// <remarks>
/// Raw messages have no separators, so the output itself cannot tell where the last whole one ends. The marker holds
/// the start and the end of the append (8 bytes each, little-endian) and its first bytes. Its lock keeps a second
/// writer out.
/// </remarks>
internal sealed class AppendMarker : IDisposable
{
    private const int RangeBytes = 16;
    private const int SampleBytes = 256;

    private readonly FileStream _file;
    private bool _isNameFlushed;

    public AppendMarker(string path) =>
        _file = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None, bufferSize: 0);

    /// <summary>Records on disk that so many bytes, which begin with these, are about to be written at this position.</summary>
    public void Begin(long start, long length, ReadOnlySpan<byte> records)
    {
        Span<byte> marker = stackalloc byte[RangeBytes + SampleBytes];
        BinaryPrimitives.WriteInt64LittleEndian(marker, start);
        BinaryPrimitives.WriteInt64LittleEndian(marker[8..], start + length);
        records[..Math.Min(SampleBytes, records.Length)].CopyTo(marker[RangeBytes..]);
        _file.Position = 0;
        _file.Write(marker);
        FileDisk.Flush(_file);
        if (!_isNameFlushed)
        {
            FileDisk.FlushName(_file.Name);
            _isNameFlushed = true;
        }
    }

    /// <summary>Says that the append is over. This needs no flush, because a complete append is never undone.</summary>
    public void End()
    {
        _file.Position = 0;
        _file.Write(stackalloc byte[RangeBytes]);
    }

    /// <summary>Returns where an unfinished append starts in the output, or null if the output does not end in one.</summary>
    public long? FindUnfinished(Stream output)
    {
        Span<byte> marker = stackalloc byte[RangeBytes + SampleBytes];
        _file.Position = 0;
        if (_file.ReadAtLeast(marker, marker.Length, throwOnEndOfStream: false) < marker.Length)
        {
            return null;
        }

        long start = BinaryPrimitives.ReadInt64LittleEndian(marker);
        long end = BinaryPrimitives.ReadInt64LittleEndian(marker[8..]);
        if (start < 0 || output.Length <= start || output.Length >= end)
        {
            return null;
        }

        // The file may have been rotated or replaced since the crash.
        Span<byte> found = stackalloc byte[(int)Math.Min(SampleBytes, output.Length - start)];
        output.Position = start;
        output.ReadExactly(found);
        return marker[RangeBytes..].StartsWith(found) ? start : null;
    }

    public void Delete()
    {
        _file.Dispose();
        File.Delete(_file.Name);
    }

    public void Dispose() => _file.Dispose();
}
