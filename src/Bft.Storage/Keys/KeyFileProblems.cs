namespace Bft.Storage;

/// <summary>The reasons to refuse a key file that are the same on every platform.</summary>
internal static class KeyFileProblems
{
    private const int OwnerReadWrite = 0x180; // 0600
    private const int OwnerAll = 0x1C0; // 0700
    private const int AccessBits = 0x1FF; // 0777; a directory inherits the setgid bit, which grants nothing

    private const string RelaxedHint =
        "If the host protects the key, as with a Kubernetes Secret or a systemd credential, use --key-permissions relaxed "
        + "(KeyPermissions.Relaxed in the library).";

    public static KeyFileException Missing(string path) => new(path, "there is no such file.");

    public static KeyFileException IsLink(string path) => new(
        path,
        $"the key file is a symbolic link, and whoever can change the link could change the key. Name the file itself. {RelaxedHint}");

    public static KeyFileException IsNotRegular(string path) => new(path, "the key is not a regular file.");

    public static KeyFileException CannotOpen(string path, string why) =>
        new(path, $"the key file cannot be opened: {why.TrimEnd('.')}.");

    public static KeyFileException CannotOpenDirectory(string path, string why) =>
        new(path, $"its directory cannot be opened: {why.TrimEnd('.')}.");

    public static KeyFileException IsTooLong(string path, long length, int bytesMax) =>
        new(path, $"the file has {length} bytes, but a key has at most {bytesMax}.");

    public static KeyFileException Changed(string path) => new(path, "the file changed while it was being read.");

    public static KeyFileException Exists(string path) => new(
        path, "the file already exists, and a key is never overwritten. Move it away if you are sure that it is not needed.");

    /// <summary>Says that a key file or its directory is not private, and which command fixes that.</summary>
    public static KeyFileException IsExposed(string path, bool isDirectory, string problem, string command) =>
        // The directory may be /etc or a home directory, where closing it to others would do more harm than good.
        new(path, isDirectory
            ? $"the key's directory {problem}. {RelaxedHint} "
                + $"Fix: move the key to a directory of its own, or if it has one, run {command}"
            : $"the key file {problem}. {RelaxedHint} Fix: {command}");

    /// <summary>Refuses a Unix mode wider than 0600 for a file, or than 0700 for a directory.</summary>
    public static void CheckMode(string path, bool isDirectory, int mode)
    {
        int allowed = isDirectory ? OwnerAll : OwnerReadWrite;

        // A directory inherits the setgid bit from its parent, and that bit gives nobody access.
        int checkedBits = isDirectory ? mode & AccessBits : mode;
        if ((checkedBits & ~allowed) != 0)
        {
            string problem = $"has mode {Convert.ToString(mode, 8)}, so other users could read or replace the key";
            throw IsExposed(path, isDirectory, problem, $"chmod {Convert.ToString(allowed, 8)} '{path}'");
        }
    }
}
