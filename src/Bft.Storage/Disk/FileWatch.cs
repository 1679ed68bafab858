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

    /// <summary>Whether any of the files could be read. A pipe does not count.</summary>
    public bool HasContent => !string.IsNullOrWhiteSpace(_applied);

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

    private static string HashOf(string path)
    {
        try
        {
            // A pipe was read once already, and opening it again may wait for ever. It has no length.
            if (new FileInfo(File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path).Length == 0)
            {
                return "";
            }

            using FileStream file = File.OpenRead(path);

            // A key that was refused for its mode becomes usable with chmod alone.
            UnixFileMode mode = OperatingSystem.IsWindows() ? default : File.GetUnixFileMode(file.SafeFileHandle);
            return $"{Convert.ToHexString(SHA256.HashData(file))}:{(int)mode}";
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The reload reports why the file cannot be read.
            return "";
        }
    }

    private string Fingerprint() => string.Join(' ', _paths.Select(HashOf));
}
