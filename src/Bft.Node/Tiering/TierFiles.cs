using Bft.Storage;

namespace Bft.Node;

/// <summary>The file operations that the parts of tiering share.</summary>
internal static class TierFiles
{
    /// <summary>Only the mover's thread writes files, so one name is enough.</summary>
    public const string Temporary = "tiering.tmp";

    extension(Journal journal)
    {
        /// <summary>The tier that the witness opened its journal with, or null without tiering.</summary>
        public SegmentTier? Tier => (SegmentTier?)journal.SegmentTier;
    }

    /// <summary>Returns the numbers of the segments on the disk, lowest first.</summary>
    public static List<long> Segments(this IDisk disk) =>
        [.. disk.List().Select(name => SegmentName.TryParse(name, out long segment) ? segment : 0).Where(segment => segment > 0)];

    public static DiskException Missing(string key) => new($"the object {key}", "read", DiskExtensions.NoSuchFile);
}
