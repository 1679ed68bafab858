using Bft.Storage;

namespace Bft.Messaging;

internal static class DurableFile
{
    public const string UnfinishedSuffix = ".new";

    /// <summary>Writes a file whole or not at all, readable by this user alone. It is on disk when this returns.</summary>
    /// <exception cref="DiskException">The disk refused.</exception>
    public static void Replace(string folder, string name, IReadOnlyList<ReadOnlyMemory<byte>> content, bool flush = true)
    {
        FileDisk disk = FileDisk.At(folder);
        string unfinished = name + UnfinishedSuffix;
        File.Delete(Path.Combine(folder, unfinished));
        using (IDiskFile file = disk.Create(unfinished))
        {
            file.Write(0, content);
            if (flush)
            {
                file.Flush();
            }
        }

        disk.Rename(unfinished, name);
        if (flush)
        {
            disk.FlushDirectory();
        }
    }
}
