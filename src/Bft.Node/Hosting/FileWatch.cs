using System.Security.Cryptography;

namespace Bft.Node;

/// <summary>Notices that cluster.yaml or the TLS files have changed, for hosts that cannot send SIGHUP.</summary>
/// <remarks>It compares contents, because Kubernetes replaces a mounted file by changing a link to its directory.</remarks>
internal sealed class FileWatch
{
    private readonly string[] _paths;
    private string _applied;
    private string _seen;

    /// <summary>Create it before the files are first loaded, so that no change is missed.</summary>
    public FileWatch(NodeOptions options)
    {
        (string certificate, string key) = TlsCertificate.PathsOf(options);
        _paths = [options.ClusterFile, certificate, key, options.KeyFile + NodeOptions.NextKeySuffix];
        _applied = _seen = Fingerprint();
    }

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
            using FileStream file = File.OpenRead(path);
            return Convert.ToHexString(SHA256.HashData(file));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The reload reports why the file cannot be read.
            return "";
        }
    }

    private string Fingerprint() => string.Join(' ', _paths.Select(HashOf));
}
