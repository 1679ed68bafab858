using Bft.Storage;

namespace Bft.Configuration;

/// <summary>Reads the text of cluster.yaml, or of a file with one of its entries.</summary>
internal static class SettingsFile
{
    /// <param name="path">The file.</param>
    /// <param name="ifMissing">A sentence that says how to get the file.</param>
    /// <param name="lengthMax">The most bytes that the file may have.</param>
    /// <param name="check">Gets the text before it is decoded as a whole, which takes four times the file's size.</param>
    /// <exception cref="ClusterFileException">The file is missing, unreadable, too large or not text.</exception>
    public static string Read(
        string path, string ifMissing, int lengthMax = ClusterFile.LengthMax, Action<TextReader>? check = null)
    {
        try
        {
            // One byte more than is allowed shows what is too large; a pipe or a device has no length to ask for.
            using FileStream file = File.OpenRead(path);
            byte[] bytes = new byte[file.CanSeek && file.Length > 0 && file.Length < lengthMax
                ? (int)file.Length + 1
                : lengthMax + 1];
            int length = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
            if (length > lengthMax)
            {
                throw new ClusterFileException(path, 0, $"the file is larger than {lengthMax} bytes.");
            }

            check?.Invoke(new StreamReader(new MemoryStream(bytes, 0, length)));
            return Text(bytes, length, path);
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new ClusterFileException(path, 0, $"no such file. {ifMissing}", error);
        }
        catch (UnauthorizedAccessException error)
        {
            string problem = Directory.Exists(path)
                ? "this is a directory. Give the path of the file."
                : "this user may not read the file, or may not enter its directory. It is not secret, so you can use a copy.";
            throw new ClusterFileException(path, 0, problem, error);
        }
        catch (IOException error)
        {
            throw new ClusterFileException(path, 0, $"the file cannot be read: {error.Message}", error);
        }
    }

    /// <summary>Call it before a reload, which would wait for ever for a pipe's writer and miss all later changes.</summary>
    /// <exception cref="ClusterFileException">One of the files is a pipe or a device.</exception>
    public static void ThrowIfPipe(params string?[] paths)
    {
        if (paths.OfType<string>().FirstOrDefault(PathTarget.MayBePipe) is { } path)
        {
            throw new ClusterFileException(path, 0, "only a regular file with contents can be reloaded, and not a pipe.");
        }
    }

    /// <summary>Tells whether the text contains one of Bft's private keys, or any private key in PEM format.</summary>
    public static bool HasPrivateKey(string text) =>
        text.Contains("bft-ed25519-seed", StringComparison.OrdinalIgnoreCase)
        || text.Contains("PRIVATE KEY-----", StringComparison.Ordinal);

    /// <summary>UTF-8, or what a byte-order mark says. Nothing is guessed: a name read otherwise makes another cluster id.</summary>
    private static string Text(byte[] bytes, int length, string path)
    {
        using StreamReader reader = new(new MemoryStream(bytes, 0, length));
        string text = reader.ReadToEnd();
        int wrong = text.AsSpan().IndexOfAny('\0', '\ufffd');
        return wrong < 0
            ? text
            : throw new ClusterFileException(
                path, 1 + text.AsSpan(0, wrong).Count('\n'), "this line is not valid UTF-8. Save the file as UTF-8.");
    }
}
