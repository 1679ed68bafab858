namespace Bft.Storage;

/// <summary>The file operations that the parts of tiering share.</summary>
internal static class TierFiles
{
    /// <summary>Only the mover's thread writes files, so one name is enough.</summary>
    public const string Temporary = "tiering.tmp";

    private const int NoSuchFile = 2;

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
