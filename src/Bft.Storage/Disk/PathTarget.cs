using System.Runtime.InteropServices;
using System.Text;

namespace Bft.Storage;

/// <summary>Asks the system what a path leads to.</summary>
/// <remarks>
/// On Unix, File.ResolveLinkTarget joins the texts of links. That names a wrong file if the path has no folder, or if a
/// link begins with ".." and its folder is reached through another link.
/// </remarks>
internal static partial class PathTarget
{
    private const int PathBytesMax = 4096; // PATH_MAX

    /// <summary>Returns the full path after following all links. If they lead to no named file, none is followed.</summary>
    public static string Of(string path)
    {
        // The framework shortens "a/../b" before it opens a file, and this must name the same one.
        path = Path.GetFullPath(path);
        if (OperatingSystem.IsWindows())
        {
            return File.Exists(path) ? File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path : path;
        }

        Span<byte> target = stackalloc byte[PathBytesMax];
        return RealPath(path, target) == 0 ? path : Encoding.UTF8.GetString(target[..target.IndexOf((byte)0)]);
    }

    /// <summary>Whether it is a pipe or a device. Outside Linux, an empty file and a broken link look the same.</summary>
    /// <remarks>It opens nothing: even an open that does not block wakes a pipe's writer, whose data is then lost.</remarks>
    public static bool MayBePipe(string path)
    {
        try
        {
            return Platform.UsesLinuxCalls
                ? FileStatus.TryOf(Path.GetFullPath(path), followsLinks: true) is { IsRegularFile: false, IsDirectory: false }
                : new FileInfo(Of(path)) is { Exists: true } file && (file.Length == 0 || file.LinkTarget is not null);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Whoever opens the file reports the reason.
            return false;
        }
    }

    [LibraryImport("libc", EntryPoint = "realpath", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint RealPath(string path, Span<byte> target);
}
