namespace Bft.Bench.Running;

/// <summary>Where a measurement keeps what it writes.</summary>
internal static class ScratchFolder
{
    private const string OnDisk = "/var/tmp"; // FHS 3.0: kept over a restart, so on a disk

    /// <summary>Makes an empty folder for this user alone: where TMPDIR says, or else in /tmp, unless that is in memory. There a flush costs nothing, and journals take what the witnesses need.</summary>
    public static string Make(string prefix)
    {
        if (Environment.GetEnvironmentVariable("TMPDIR") is { Length: > 0 } || !IsInMemory(Path.GetTempPath()) || !Directory.Exists(OnDisk) || IsInMemory(OnDisk))
        {
            return Directory.CreateTempSubdirectory(prefix).FullName;
        }

        string path = Path.Combine(OnDisk, prefix + Path.GetRandomFileName());
        return Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute).FullName;
    }

    private static bool IsInMemory(string path) => new DriveInfo(path).DriveFormat is "tmpfs" or "ramfs";
}
