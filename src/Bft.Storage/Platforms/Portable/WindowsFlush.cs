using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>Flushes a directory on Windows, where that is possible.</summary>
[SupportedOSPlatform("windows")]
internal static class WindowsFlush
{
    /// <summary>FILE_FLAG_BACKUP_SEMANTICS, which opens a directory. The framework accepts it but has no name for it.</summary>
    private const FileOptions OpenDirectory = (FileOptions)0x02000000;

    // ERROR_INVALID_FUNCTION, ERROR_NOT_SUPPORTED and ERROR_INVALID_PARAMETER as HRESULTs.
    private const int InvalidFunction = unchecked((int)0x80070001);
    private const int NotSupported = unchecked((int)0x80070032);
    private const int InvalidParameter = unchecked((int)0x80070057);

    public static void OfDirectory(string path)
    {
        try
        {
            using SafeFileHandle directory = File.OpenHandle(
                path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete, OpenDirectory);
            RandomAccess.FlushToDisk(directory);
        }
        catch (UnauthorizedAccessException)
        {
            // A flush needs write access. A user may create a directory in a parent, such as C:\, without having it.
        }
        catch (IOException refused) when (refused.HResult is InvalidFunction or NotSupported or InvalidParameter)
        {
            // The file system cannot flush a directory. Network shares are an example.
        }
        catch (IOException cause)
        {
            throw new DiskException(path, "fsync", cause);
        }
    }
}
