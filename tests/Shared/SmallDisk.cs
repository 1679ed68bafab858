namespace Bft.Testing;

/// <summary>A file system in memory that a test can fill. The test needs <see cref="MountFactAttribute"/>.</summary>
public sealed class SmallDisk : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("bft-disk-").FullName;

    /// <param name="size">The size as mount takes it, such as 256m.</param>
    /// <exception cref="IOException">The system refused.</exception>
    public SmallDisk(string size)
    {
        if (OutsideProgram.ErrorOf("mount", "-t", "tmpfs", "-o", $"size={size},mode=0700", "tmpfs", _folder) is { } problem)
        {
            Directory.Delete(_folder);
            throw new IOException(problem);
        }
    }

    public long UsedBytes => new DriveInfo(_folder).TotalSize - FreeBytes;

    private long FreeBytes => new DriveInfo(_folder).AvailableFreeSpace;

    public string PathOf(string name) => Path.Combine(_folder, name);

    /// <summary>Takes all free space, as another program would.</summary>
    public void Fill()
    {
        using FileStream file = new(PathOf("other"), FileMode.Append, FileAccess.Write, FileShare.None, bufferSize: 0);
        try
        {
            while (true)
            {
                file.Write(new byte[1 << 20]);
            }
        }
        catch (IOException) when (FreeBytes == 0)
        {
            // The last write has taken what was left.
        }
    }

    /// <summary>Gives back what <see cref="Fill"/> has taken.</summary>
    public void Free() => File.Delete(PathOf("other"));

    public void Resize(string size)
    {
        if (OutsideProgram.ErrorOf("mount", "-o", $"remount,size={size}", _folder) is { } problem)
        {
            throw new IOException(problem);
        }
    }

    public void Dispose()
    {
        OutsideProgram.ErrorOf("umount", "-l", _folder);
        Directory.Delete(_folder, recursive: true);
    }
}
