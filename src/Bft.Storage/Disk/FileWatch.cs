using System.Security.Cryptography;

namespace Bft.Storage;

/// <summary>Notices that settings files have changed.</summary>
/// <remarks>It compares contents, because Kubernetes replaces a mounted file by changing a link to its directory.</remarks>
internal sealed class FileWatch
{
    private readonly string[] _paths;
    private string _applied;
    private string _seen;

    /// <summary>Create it before the files are first loaded, so that no change is missed.</summary>
    public FileWatch(params string?[] paths)
    {
        _paths = [.. paths.OfType<string>()];
        _applied = _seen = Fingerprint();
    }

    /// <summary>Whether the files differ from those at the start, or at the last change that was returned.</summary>
    public bool Differs => Fingerprint() != _applied;

    /// <summary>Returns true once for each change, when two calls in a row have read the same new contents.</summary>
    public bool HasChanged()
    {
        (string before, _seen) = (_seen, Fingerprint());
        if (_seen != before || _seen == _applied)
        {
            return false;
        }

        _applied = _seen;
        return true;
    }

    /// <summary>Returns a text that changes with a file's contents and mode, or with the reason why it has none.</summary>
    public static string StateOf(string path)
    {
        try
        {
            if (PathTarget.MayBePipe(path))
            {
                return "pipe";
            }

            using FileStream file = File.OpenRead(path);

            // A key that was refused for its mode becomes usable with chmod alone.
            UnixFileMode mode = OperatingSystem.IsWindows() ? default : File.GetUnixFileMode(file.SafeFileHandle);
            return $"{Convert.ToHexString(SHA256.HashData(file))}:{(int)mode}";
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The reload reports why the file cannot be read. An optional file may be missing, but not unreadable.
            return error is FileNotFoundException or DirectoryNotFoundException ? "missing" : "unreadable";
        }
    }

    private string Fingerprint() => string.Join(' ', _paths.Select(StateOf));
}
