using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>The part of an open file that the framework does equally well on every system.</summary>
internal abstract class OpenFile(string path, SafeFileHandle handle) : IDiskFile
{
    private const int FileTooLarge = 27; // EFBIG

    public long Length
    {
        get
        {
            try
            {
                return RandomAccess.GetLength(Handle);
            }
            catch (Exception cause) when (DiskException.IsRefusal(cause))
            {
                throw new DiskException(Path, "fstat", cause);
            }
        }
    }

    protected string Path { get; } = path;

    protected SafeFileHandle Handle { get; } = handle;

    public int Read(long offset, Span<byte> destination)
    {
        int done = 0;
        try
        {
            while (done < destination.Length
                && RandomAccess.Read(Handle, destination[done..], offset + done) is > 0 and int got)
            {
                done += got;
            }
        }
        catch (Exception cause) when (DiskException.IsRefusal(cause))
        {
            throw new DiskException(Path, "pread", cause);
        }

        return done;
    }

    public void Write(long offset, IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        try
        {
            RandomAccess.Write(Handle, pieces, offset);
        }
        catch (Exception cause) when (DiskException.IsRefusal(cause))
        {
            throw new DiskException(Path, "pwritev", cause);
        }
        catch (ArgumentOutOfRangeException) when (offset >= 0)
        {
            // This is how the framework reports a limit on the size of files.
            throw new DiskException(Path, "pwritev", FileTooLarge);
        }
    }

    public void Flush()
    {
        long begun = TimeProvider.System.GetTimestamp();
        FlushToDisk();
        FileDisk.Flushes.Add(TimeProvider.System.GetTimestamp() - begun);
    }

    public virtual void Forget(long offset, long length)
    {
    }

    public abstract void Truncate(long length);

    public abstract void Dispose();

    protected abstract void FlushToDisk();
}
