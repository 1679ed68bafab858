using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>This client's private X25519 keys, one file each. Old keys stay, because old messages need them. Thread-safe.</summary>
/// <param name="folder">Where the files are, or null if the client keeps nothing.</param>
/// <param name="permissions">How strictly their modes are checked.</param>
internal sealed class KeyRing(string? folder, KeyPermissions permissions)
{
    private const string Tag = "bft-x25519-key-v1 ";

    private readonly Lock _gate = new();
    private (string Files, Dictionary<ulong, byte[]> Keys, byte[]? Newest) _loaded = ("", [], null);

    /// <summary>The private keys by the id of their public keys. Another process may have added one, so the folder is listed.</summary>
    /// <exception cref="KeyFileException">A key file is open to others or malformed.</exception>
    public IReadOnlyDictionary<ulong, byte[]> PrivateKeys => Load().Keys;

    /// <summary>The ids of the keys, from the oldest file to the newest.</summary>
    public IEnumerable<ulong> Ids => Load().Keys.Keys;

    public string Folder => folder ?? "this client";

    /// <summary>Returns the public key of the newest private key, after making one if there is none or if asked to.</summary>
    public byte[] Newest(bool makeNew)
    {
        if (!makeNew && Load().Newest is { } newest)
        {
            return newest;
        }

        string directory = folder ?? throw new ArgumentException("Encryption keys need a folder. Set BusOptions.KeyDirectory.", nameof(makeNew));
        int number = Files().Select(path => int.TryParse(Path.GetFileNameWithoutExtension(path), CultureInfo.InvariantCulture, out int n) ? n : 0).DefaultIfEmpty().Max();
        string path = Path.Combine(directory, string.Create(CultureInfo.InvariantCulture, $"{number + 1:D6}.key"));

        // The key gets its name only when it is whole, so that a crash leaves no broken key in the way.
        string unfinished = $"{path}.{Guid.NewGuid():n}";
        KeyFile.WriteProtected(unfinished, Encoding.ASCII.GetBytes($"{Tag}{RandomNumberGenerator.GetHexString(2 * Hpke.KeyBytes, lowercase: true)}\n"));
        try
        {
            File.Move(unfinished, path, overwrite: false);
        }
        catch (IOException) when (File.Exists(path))
        {
            // Another process has made the key at the same moment.
            File.Delete(unfinished);
        }

        FileDisk.FlushName(path);
        return Load().Newest!;
    }

    public bool IsEmpty => Files().Length == 0;

    private string[] Files() => Directory.Exists(folder) ? [.. Directory.GetFiles(folder, "*.key").Order(StringComparer.Ordinal)] : [];

    private (string Files, Dictionary<ulong, byte[]> Keys, byte[]? Newest) Load()
    {
        lock (_gate)
        {
            string[] files = Files();

            // A file that was restored or copied in may replace another, even with the same size and time.
            string listing = string.Join('\n', files.Select(file => $"{file} {FileWatch.StateOf(file)}"));
            if (listing != _loaded.Files)
            {
                (Dictionary<ulong, byte[]> keys, byte[]? newest) = ([], null);
                foreach (byte[] key in files.Select(Read))
                {
                    keys[ContentKey.IdOf(newest = Hpke.PublicKeyOf(key))] = key;
                }

                _loaded = (listing, keys, newest);
            }

            return _loaded;
        }
    }

    private byte[] Read(string path)
    {
        using SecretBytes content = KeyFile.ReadProtected(path, permissions);
        string text = Encoding.ASCII.GetString(content.Span).Trim();
        return text.Length == Tag.Length + (2 * Hpke.KeyBytes) && text.StartsWith(Tag, StringComparison.Ordinal) && text[Tag.Length..].All(char.IsAsciiHexDigit)
            ? Convert.FromHexString(text[Tag.Length..])
            : throw new KeyFileException(path, "the file holds no encryption key. Restore it from a backup, or move it away.");
    }
}
