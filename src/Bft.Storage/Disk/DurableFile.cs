namespace Bft.Storage;

/// <summary>
/// Replaces a file so that a crash leaves the old content or the new: it writes and flushes a temporary file, renames
/// it, and flushes the directory. Writers of one file must take turns.
/// </summary>
internal static class DurableFile
{
    public const string TemporarySuffix = ".new";

    /// <summary>Replaces a file that only this user can read. Its folder is created if it is missing.</summary>
    /// <exception cref="DiskException">The disk refused.</exception>
    public static void Replace(string folder, string name, IReadOnlyList<ReadOnlyMemory<byte>> content, bool flush = true)
    {
        FileDisk disk = FileDisk.At(folder);
        Replace(disk, name, name + TemporarySuffix, file => file.Write(0, content), flush);
        if (flush)
        {
            disk.FlushDirectory();
        }
    }

    /// <summary>Leaves the flush of the directory to the caller, so that several files can share it.</summary>
    public static void Replace(IDisk disk, string name, string temporary, Action<IDiskFile> write, bool flush = true)
    {
        WriteTemporary(disk, temporary, write, flush);
        disk.Rename(temporary, name);
    }

    /// <summary>Closes a temporary file that the caller has created and written, and puts it in a file's place.</summary>
    public static void Replace(string path, FileStream temporary)
    {
        FileDisk.Flush(temporary);
        temporary.Dispose();
        File.Move(temporary.Name, path, overwrite: true);
        FileDisk.FlushName(path);
    }

    /// <summary>Takes the first step alone, for a caller that renames the file later or not at all.</summary>
    public static void WriteTemporary(IDisk disk, string temporary, Action<IDiskFile> write, bool flush = true)
    {
        DeleteTemporary(disk, temporary);
        try
        {
            using IDiskFile file = disk.Create(temporary);
            write(file);
            if (flush)
            {
                file.Flush();
            }
        }
        catch (Exception failure) when (failure is ObjectStoreException or DiskException)
        {
            DeleteTemporary(disk, temporary);
            throw;
        }
    }

    private static void DeleteTemporary(IDisk disk, string temporary)
    {
        // The file is usually missing, and that should not cost an exception.
        if (disk is not FileDisk real || Path.Exists(Path.Combine(real.Directory, temporary)))
        {
            disk.DeleteIfPresent(temporary);
        }
    }
}
