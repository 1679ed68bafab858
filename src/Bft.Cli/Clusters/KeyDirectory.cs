using Bft.Storage;

namespace Bft.Cli.Clusters;

/// <summary>Prepares the directory into which a command writes one party's private keys.</summary>
internal static class KeyDirectory
{
    /// <summary>Creates the directory durably, for this user alone, unless it exists.</summary>
    /// <exception cref="CommandException">The system refused.</exception>
    public static void Create(string directory)
    {
        try
        {
            _ = FileDisk.At(Path.TrimEndingDirectorySeparator(directory));
        }
        catch (DiskException error)
        {
            throw NewFiles.Refused(directory, error);
        }
    }

    /// <summary>Closes an empty directory to other users. People often create the directory first, with mode 0755.</summary>
    public static void CloseIfEmpty(string directory)
    {
        const UnixFileMode OwnerAll = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        try
        {
            // The sticky bit marks a directory that users share, such as /tmp.
            if (!OperatingSystem.IsWindows() && Directory.Exists(directory)
                && !Directory.EnumerateFileSystemEntries(directory).Any()
                && File.GetUnixFileMode(directory) is var mode && !mode.HasFlag(UnixFileMode.StickyBit))
            {
                File.SetUnixFileMode(directory, mode & (OwnerAll | UnixFileMode.SetGroup));
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The directory is not this user's. Writing or checking the key reports that.
        }
    }
}
