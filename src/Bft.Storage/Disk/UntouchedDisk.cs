using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>A directory that is only read. What opening a journal would create, cut or delete there happens in memory.</summary>
/// <remarks>It is for one thread. Opening a journal writes only its last commit again, which bounds the memory.</remarks>
internal sealed class UntouchedDisk(string directory) : IDisk
{
    private readonly Dictionary<string, NewFile> _created = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> _truncatedTo = new(StringComparer.Ordinal);
    private readonly HashSet<string> _deleted = new(StringComparer.Ordinal);

    public IReadOnlyList<string> List() => Reading(directory, "readdir", () => Directory.EnumerateFiles(directory)
        .Select(path => Path.GetFileName(path)).Except(_deleted, StringComparer.Ordinal).Union(_created.Keys, StringComparer.Ordinal)
        .Order(StringComparer.Ordinal).ToList());

    public IDiskFile Open(string name)
    {
        string path = Path.Combine(directory, name);
        return _created.TryGetValue(name, out NewFile? file)
            ? file
            : new OldFile(this, name, path, Reading(path, "open", () => File.OpenHandle(path)));
    }

    public IDiskFile Create(string name, long preallocatedBytes = 0) => _created[name] = new NewFile();

    public void Delete(string name)
    {
        _created.Remove(name);
        _deleted.Add(name);
    }

    public void Rename(string from, string to) => throw new NotSupportedException();

    public void FlushDirectory()
    {
    }

    private static T Reading<T>(string path, string operation, Func<T> read)
    {
        try
        {
            return read();
        }
        catch (Exception cause) when (DiskException.IsRefusal(cause))
        {
            throw new DiskException(path, operation, cause);
        }
    }

    private sealed class OldFile(UntouchedDisk disk, string name, string path, SafeFileHandle handle) : IDiskFile
    {
        public long Length => disk._truncatedTo.TryGetValue(name, out long length)
            ? length
            : Reading(path, "fstat", () => RandomAccess.GetLength(handle));

        public int Read(long offset, Span<byte> destination)
        {
            int wanted = (int)Math.Clamp(disk._truncatedTo.GetValueOrDefault(name, long.MaxValue) - offset, 0, destination.Length);
            int total = 0;
            try
            {
                while (total < wanted && RandomAccess.Read(handle, destination[total..wanted], offset + total) is > 0 and int count)
                {
                    total += count;
                }
            }
            catch (Exception cause) when (DiskException.IsRefusal(cause))
            {
                throw new DiskException(path, "read", cause);
            }

            return total;
        }

        public void Write(long offset, IReadOnlyList<ReadOnlyMemory<byte>> pieces) => throw new NotSupportedException();

        public void Truncate(long length) => disk._truncatedTo[name] = length;

        public void Flush()
        {
        }

        public void Dispose() => handle.Dispose();
    }

    private sealed class NewFile : IDiskFile
    {
        private byte[] _bytes = [];

        public long Length => _bytes.Length;

        public int Read(long offset, Span<byte> destination)
        {
            ReadOnlySpan<byte> rest = _bytes.AsSpan((int)Math.Min(offset, Length));
            int count = Math.Min(rest.Length, destination.Length);
            rest[..count].CopyTo(destination);
            return count;
        }

        public void Write(long offset, IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            Truncate(Math.Max(Length, offset + pieces.Sum(piece => (long)piece.Length)));
            foreach (ReadOnlyMemory<byte> piece in pieces)
            {
                piece.Span.CopyTo(_bytes.AsSpan((int)offset));
                offset += piece.Length;
            }
        }

        public void Truncate(long length) => Array.Resize(ref _bytes, checked((int)length));

        public void Flush()
        {
        }

        public void Dispose()
        {
        }
    }
}
