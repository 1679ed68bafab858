using Bft.Storage;

namespace Bft.Node;

/// <summary>Repeats a write that has found the disk full. It never repeats a flush, because a second one proves nothing.</summary>
/// <param name="disk">The real disk.</param>
/// <param name="tryMakeRoom">Gets the bytes that are needed, and returns whether to try again.</param>
internal sealed class RetryingDisk(IDisk disk, Func<long, bool> tryMakeRoom) : IDisk
{
    public IReadOnlyList<string> List() => disk.List();

    public IDiskFile Open(string name) => new RetryingFile(disk.Open(name), tryMakeRoom);

    public IDiskFile Create(string name, long preallocatedBytes = 0)
    {
        while (true)
        {
            try
            {
                return new RetryingFile(disk.Create(name, preallocatedBytes), tryMakeRoom);
            }
            catch (DiskException refused) when (DiskException.IsNoRoom(refused))
            {
                if (preallocatedBytes == 0 && !tryMakeRoom(0))
                {
                    throw;
                }

                preallocatedBytes = 0;
            }
        }
    }

    public void Delete(string name) => disk.Delete(name);

    public void Rename(string from, string to) => disk.Rename(from, to);

    public void FlushDirectory() => disk.FlushDirectory();

    private sealed class RetryingFile(IDiskFile file, Func<long, bool> tryMakeRoom) : IDiskFile
    {
        public long Length => file.Length;

        public int Read(long offset, Span<byte> destination) => file.Read(offset, destination);

        public void Write(long offset, IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            while (true)
            {
                try
                {
                    file.Write(offset, pieces);
                    return;
                }
                catch (DiskException refused) when (DiskException.IsNoRoom(refused))
                {
                    if (!tryMakeRoom(pieces.Sum(piece => (long)piece.Length)))
                    {
                        throw;
                    }
                }
            }
        }

        public void Flush() => file.Flush();

        public void Forget(long offset, long length) => file.Forget(offset, length);

        public void Truncate(long length) => file.Truncate(length);

        public void Dispose() => file.Dispose();
    }
}
