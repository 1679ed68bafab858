using System.Buffers;
using System.Buffers.Text;
using System.Text.Json;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>The file that holds a gateway's state as JSON values under keys. It is not thread-safe.</summary>
/// <remarks>
/// Each line is a CRC-32C in hexadecimal and a JSON array: a key with its value, a key alone for a deletion, or nothing
/// for the end of a commit. Lines after the last commit do not count. A damaged line loses only its own value.
/// </remarks>
internal sealed class StateLog(string folder) : IDisposable
{
    public const string Name = "state.2.log"; // with the version of the format

    private const int HeadBytes = 9;
    private const int ChunkBytes = 1024 * 1024;
    private const long CompactionBytesMin = 4 * 1024 * 1024;

    private readonly FileDisk _disk = FileDisk.At(folder);
    private IDiskFile? _file;
    private long _length; // up to the end of the last commit
    private long _liveBytes;

    public string Path { get; } = System.IO.Path.Combine(folder, Name);

    /// <summary>The lines that the last reading could not use.</summary>
    public int DamagedLines { get; private set; }

    /// <summary>The bytes that the last reading found after the last commit.</summary>
    public long UncommittedBytes { get; private set; }

    /// <summary>Returns the JSON of each key's value. Call it before the first commit.</summary>
    public Dictionary<string, ReadOnlyMemory<byte>> Read()
    {
        Dictionary<string, ReadOnlyMemory<byte>> values = new(StringComparer.Ordinal);
        if (File.Exists(Path))
        {
            using IDiskFile file = _disk.Open(Name);
            (Dictionary<string, Line> lines, _length) = Scan(file);
            UncommittedBytes = file.Length - _length;

            // The file is created for its first commit, so one without any has lost something.
            DamagedLines = Math.Max(DamagedLines, _length == 0 ? 1 : 0);
            foreach ((string key, Line line) in lines)
            {
                values[key] = line.Read(file).AsMemory(line.ValueAt..^2);
                _liveBytes += line.Length;
            }
        }

        return values;
    }

    /// <summary>Works as <see cref="Read"/> does, logs what is damaged, and takes that out of the file.</summary>
    public Dictionary<string, ReadOnlyMemory<byte>> ReadAndRepair(ILogger log)
    {
        Dictionary<string, ReadOnlyMemory<byte>> values = Read();
        if (DamagedLines > 0)
        {
            File.Copy(Path, Path + ".damaged", overwrite: true);
            log.DamagedLines(DamagedLines, Path);
            Compact();
        }
        else if (UncommittedBytes > 0)
        {
            log.StateCutShort(Path, UncommittedBytes);
        }

        return values;
    }

    /// <summary>Writes changes so that a crash leaves all of them or none. Null deletes a key.</summary>
    public void Commit(IEnumerable<KeyValuePair<string, object?>> changes)
    {
        try
        {
            if (_file is null)
            {
                _file = File.Exists(Path) ? _disk.Open(Name) : _disk.Create(Name);
                _file.Truncate(_length);
                _disk.FlushDirectory();
            }

            // The end is flushed on its own, because a disk may keep later bytes and lose earlier ones.
            long end = Write(_file, _length, changes.Select(change => Encode(change.Key, change.Value)));
            _file.Flush();
            end = Write(_file, end, [Encode(null, null)]);
            _file.Flush();
            _length = end;
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Whether most of the file may be values that were replaced.</summary>
    public bool IsBloated => _length > Math.Max(CompactionBytesMin, 3 * _liveBytes);

    /// <summary>Replaces the file with one that has only the present values.</summary>
    public void Compact()
    {
        Dispose();
        long length = 0;
        using (IDiskFile old = _disk.Open(Name))
        {
            old.Truncate(_length);
            IEnumerable<byte[]> lines = Scan(old).Lines.Values.Select(line => line.Read(old)).Append(Encode(null, null));
            DurableFile.WriteTemporary(_disk, Name + DurableFile.TemporarySuffix, file => length = Write(file, 0, lines));
        }

        // The next commit flushes the directory. Until then, either file holds the same values.
        _disk.Rename(Name + DurableFile.TemporarySuffix, Name);
        _length = _liveBytes = length;
    }

    public void Dispose()
    {
        _file?.Dispose();
        _file = null;
    }

    private static byte[] Encode(string? key, object? value)
    {
        object[] parts = key is null ? [] : value is null ? [key] : [key, value];
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(parts, StateJson.Default.ObjectArray);
        byte[] line = [.. "00000000 "u8, .. json, (byte)'\n'];
        _ = Utf8Formatter.TryFormat(Checksum.Of(json), line, out _, new StandardFormat('x', HeadBytes - 1));
        return line;
    }

    private static long Write(IDiskFile file, long offset, IEnumerable<byte[]> lines)
    {
        ArrayBufferWriter<byte> chunk = new();
        foreach (byte[] line in lines)
        {
            chunk.Write(line);
            offset += chunk.WrittenCount >= ChunkBytes ? WriteChunk() : 0;
        }

        return offset + WriteChunk();

        int WriteChunk()
        {
            int bytes = chunk.WrittenCount;
            file.Write(offset, [chunk.WrittenMemory]);
            chunk.ResetWrittenCount();
            return bytes;
        }
    }

    private static IEnumerable<ReadOnlyMemory<byte>> LinesOf(IDiskFile file)
    {
        byte[] buffer = new byte[ChunkBytes];
        for (long offset = 0; file.Read(offset, buffer) is > 0 and var read;)
        {
            Memory<byte> rest = buffer.AsMemory(0, read);
            for (int end; (end = rest.Span.IndexOf((byte)'\n') + 1) > 0; rest = rest[end..])
            {
                yield return rest[..end];
            }

            offset += read - rest.Length;
            if (offset + rest.Length >= file.Length)
            {
                yield break;
            }

            buffer = rest.Length == buffer.Length ? new byte[2 * buffer.Length] : buffer;
        }
    }

    private (Dictionary<string, Line> Lines, long End) Scan(IDiskFile file)
    {
        Dictionary<string, Line> lines = new(StringComparer.Ordinal);
        List<(string Key, Line? Line)> uncommitted = [];
        (long offset, long end, DamagedLines) = (0, 0, 0);
        foreach (ReadOnlyMemory<byte> bytes in LinesOf(file))
        {
            ReadOnlySpan<byte> line = bytes.Span;
            offset += line.Length;
            if (line.Length <= HeadBytes || !Utf8Parser.TryParse(line[..(HeadBytes - 1)], out uint sum, out _, 'x')
                || sum != Checksum.Of(line[HeadBytes..^1]))
            {
                DamagedLines++;
                continue;
            }

            Utf8JsonReader json = new(line[HeadBytes..]);
            if (json.Read() && json.Read() && json.TokenType == JsonTokenType.String)
            {
                int valueAt = HeadBytes + (int)json.BytesConsumed + 1;
                bool isDeletion = line[valueAt - 1] == ']';
                uncommitted.Add((json.GetString()!, isDeletion ? null : new Line(offset - line.Length, line.Length, valueAt)));
                continue;
            }

            foreach ((string key, Line? put) in uncommitted)
            {
                lines.Remove(key);
                _ = put is not null && lines.TryAdd(key, put.Value);
            }

            uncommitted.Clear();
            end = offset;
        }

        return (lines, end);
    }

    private readonly record struct Line(long Offset, int Length, int ValueAt)
    {
        public byte[] Read(IDiskFile file)
        {
            byte[] bytes = new byte[Length];
            return file.Read(Offset, bytes) == Length ? bytes : throw new IOException($"{Name} has become shorter.");
        }
    }
}
