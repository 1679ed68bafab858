namespace Bft.Storage;

/// <summary>The lock that the framework takes when it opens a file: a share mode on Windows, flock elsewhere.</summary>
internal static class ShareMode
{
    /// <summary>ERROR_SHARING_VIOLATION as an HRESULT on Windows, and EWOULDBLOCK elsewhere.</summary>
    private static readonly int Conflict =
        OperatingSystem.IsWindows() ? unchecked((int)0x80070020) : OperatingSystem.IsLinux() ? 11 : 35;

    /// <summary>Opens a file. Returns null if another open file's lock stands in the way.</summary>
    public static FileStream? TryOpen(string path, FileStreamOptions options)
    {
        try
        {
            return new FileStream(path, options);
        }
        catch (IOException refused) when (refused.HResult == Conflict)
        {
            return null;
        }
    }
}
