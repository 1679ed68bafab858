namespace Bft.Storage;

/// <summary>The file operations that the parts of tiering share.</summary>
internal static class TierFiles
{
    /// <summary>Only the mover's thread writes files, so one name is enough.</summary>
    public const string Temporary = "tiering.tmp";

    private const int NoSuchFile = 2;

    /// <summary>Writes and flushes <see cref="Temporary"/>, which the caller then renames.</summary>
    public static void WriteTemporary(this IDisk disk, Action<IDiskFile> write)
    {
        disk.DeleteIfPresent(Temporary);
        try
        {
            using IDiskFile file = disk.Create(Temporary);
            write(file);
            file.Flush();
        }
        catch (Exception failure) when (failure is ObjectStoreException or DiskException)
        {
            disk.DeleteIfPresent(Temporary);
            throw;
        }
    }

    public static void DeleteIfPresent(this IDisk disk, string name)
    {
        try
        {
            disk.Delete(name);
        }
        catch (DiskException refused) when (refused.Errno == NoSuchFile)
        {
            // It is gone already.
        }
    }

    /// <summary>Returns the numbers of the segments on the disk, lowest first.</summary>
    public static List<long> Segments(this IDisk disk) =>
        [.. disk.List().Select(name => SegmentName.TryParse(name, out long segment) ? segment : 0).Where(segment => segment > 0)];

    public static DiskException Missing(string key) => new($"the object {key}", "read", NoSuchFile);
}
