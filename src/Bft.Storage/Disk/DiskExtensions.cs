namespace Bft.Storage;

internal static class DiskExtensions
{
    public const int NoSuchFile = 2;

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
}
