using Bft.Storage;

namespace Bft.Node;

/// <summary>Space that a witness sets aside, so that it can start and upload after an outage has filled its disk.</summary>
internal sealed class DiskReserve(IDisk disk, long segmentBytes)
{
    public const string Name = "tiering.reserve";

    private const int NoSpace = 28;

    /// <summary>Gives the space back at once. Deleting the file would give it back only a moment later.</summary>
    public void Release()
    {
        if (disk.List().Contains(Name, StringComparer.Ordinal))
        {
            using (IDiskFile file = disk.Open(Name))
            {
                file.Truncate(0);
            }

            disk.Delete(Name);
        }
    }

    /// <summary>Opening the journal takes one segment. The second is for the files that the mover writes.</summary>
    public void Take(long freeBytes)
    {
        try
        {
            disk.Create(Name, Math.Clamp(freeBytes - (1 << 20), 0, 2 * segmentBytes)).Dispose();
        }
        catch (DiskException refused) when (refused.Errno == NoSpace)
        {
            // The witness can run without the reserve.
        }
    }
}
