using System.Formats.Tar;
using System.IO.Compression;

namespace Bft.Compatibility.Tests;

/// <summary>Stores a cluster's folder as one file. Journals are mostly padding, and the witnesses' are much alike.</summary>
internal static class ClusterArchive
{
    public const string Extension = ".tar.br";

    /// <summary>Packs all files but the keys and TLS certificates, which <see cref="FixtureKeys"/> derives.</summary>
    public static void Pack(string folder, string archive)
    {
        using BrotliStream compressed = new(File.Create(archive), CompressionLevel.SmallestSize);
        using TarWriter tar = new(compressed, TarEntryFormat.Ustar);
        IEnumerable<string> files = Directory.EnumerateFiles(folder, "*", SearchOption.AllDirectories);
        foreach (string file in files.Where(file => Path.GetExtension(file) is not (".key" or ".next" or ".pem")).Order(StringComparer.Ordinal))
        {
            using FileStream content = File.OpenRead(file);
            tar.WriteEntry(new UstarTarEntry(TarEntryType.RegularFile, Path.GetRelativePath(folder, file)) { DataStream = content });
        }
    }

    public static void Unpack(string archive, string folder)
    {
        using BrotliStream compressed = new(File.OpenRead(archive), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(compressed, folder, overwriteFiles: false);
    }
}
