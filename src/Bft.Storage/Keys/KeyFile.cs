using System.Buffers;
using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>Private keys on disk: mode 0600, owned by this user, no symbolic link, in a directory of mode 0700; all checked before a byte is read.</summary>
/// <remarks>
/// On Windows, access control lists that admit no other user take the place of the modes.
/// An Ed25519 seed is one line, <c>bft-ed25519-seed-v1</c>, a space and 64 hexadecimal digits. TLS keys are PEM files, taken as they are.
/// </remarks>
public static class KeyFile
{
    public const int SeedBytes = 32;
    private const int ProtectedBytesMax = 64 << 10;

    private static ReadOnlySpan<byte> Tag => "bft-ed25519-seed-v1 "u8;

    private static ReadOnlySpan<byte> ByteOrderMark => "\ufeff"u8;

    /// <summary>Writes a seed to a new file, durably; its directory is created if it is missing.</summary>
    /// <param name="path">Must not exist: a key is never overwritten.</param>
    /// <param name="seed"><see cref="SeedBytes"/> random bytes.</param>
    /// <exception cref="KeyFileException">The file exists, or its directory is open to others.</exception>
    /// <exception cref="DiskException">The disk refused.</exception>
    public static void Create(string path, ReadOnlySpan<byte> seed)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(seed.Length, SeedBytes, nameof(seed));
        using SecretBytes line = new(Tag.Length + (2 * SeedBytes) + 1);
        Tag.CopyTo(line.Span);
        Convert.TryToHexStringLower(seed, line.Span[Tag.Length..], out _);
        line.Span[^1] = (byte)'\n';
        WriteProtected(path, line.Span);
    }

    /// <summary>Reads the seed that <see cref="Create"/> wrote.</summary>
    /// <returns>The seed; dispose it once the key is made.</returns>
    /// <exception cref="KeyFileException">The file is missing, open to others, somebody else's, a link, or malformed.</exception>
    public static SecretBytes Load(string path) => Load(path, KeyPermissions.Strict);

    /// <inheritdoc cref="Load(string)"/>
    public static SecretBytes Load(string path, KeyPermissions permissions)
    {
        using SecretBytes line = ReadProtected(path, permissions);
        ReadOnlySpan<byte> text = line.Span;

        // Editors add a byte-order mark, and ends of lines of their own.
        text = (text.StartsWith(ByteOrderMark) ? text[ByteOrderMark.Length..] : text).TrimEnd("\r\n"u8);
        SecretBytes seed = new(SeedBytes);
        if (text.Length == Tag.Length + (2 * SeedBytes) && text.StartsWith(Tag)
            && Convert.FromHexString(text[Tag.Length..], seed.Span, out _, out _) == OperationStatus.Done)
        {
            return seed;
        }

        seed.Dispose();
        throw new KeyFileException(
            path,
            "the file holds no Ed25519 seed ('bft-ed25519-seed-v1' followed by 64 hexadecimal digits). "
            + "Restore it from a backup. If its creation was interrupted, delete it.");
    }

    /// <summary>Reads another private key (PEM) with the same checks.</summary>
    /// <param name="path">At most 64 KiB.</param>
    /// <exception cref="KeyFileException">As for <see cref="Load(string)"/>.</exception>
    public static SecretBytes ReadProtected(string path) => ReadProtected(path, KeyPermissions.Strict);

    /// <inheritdoc cref="ReadProtected(string)"/>
    public static SecretBytes ReadProtected(string path, KeyPermissions permissions) =>
        Platform.Current.ReadKey(FullPathOf(path), ProtectedBytesMax, permissions != KeyPermissions.Relaxed);

    /// <summary>Writes another private key (PEM) to a new file, durably, with the same protection.</summary>
    /// <exception cref="KeyFileException">As for <see cref="Create"/>.</exception>
    /// <exception cref="DiskException">The disk refused.</exception>
    public static void WriteProtected(string path, ReadOnlySpan<byte> content)
    {
        path = FullPathOf(path);
        FileDisk.CreateMissing(Path.GetDirectoryName(path)!);
        Platform.Current.WriteKey(path, content);
    }

    /// <summary>Reads a key file that has passed its platform's checks.</summary>
    internal static SecretBytes ReadAll(SafeFileHandle file, string path, int bytesMax)
    {
        long length = RandomAccess.GetLength(file);
        if (length > bytesMax)
        {
            throw KeyFileProblems.IsTooLong(path, length, bytesMax);
        }

        SecretBytes content = new((int)length);
        if (RandomAccess.Read(file, content.Span, 0) != content.Length)
        {
            content.Dispose();
            throw KeyFileProblems.Changed(path);
        }

        return content;
    }

    private static string FullPathOf(string path)
    {
        path = Path.GetFullPath(path);
        return Path.GetDirectoryName(path) is null ? throw KeyFileProblems.IsNotRegular(path) : path;
    }
}
