using System.Runtime.Versioning;

namespace Bft.Storage;

/// <summary>Lets threads and processes take turns at one file. A turn ends when the file is closed or its process ends.</summary>
/// <remarks>
/// On Linux a turn is a lock (F_OFD_SETLK) that only its users see, so a program that merely looks at the file holds
/// nobody up, and readers share a turn. The portable implementation opens the file exclusively instead: it waits while
/// any other .NET program has the file open (on Windows, any program), and keeps those out during its turn.
/// </remarks>
internal static class FileTurn
{
    /// <summary>There is no queue, so a caller that tried less often would rarely find the file free.</summary>
    private const int RetryMs = 2;

    /// <summary>Waits for a turn and returns the file, open and unbuffered.</summary>
    /// <param name="path">The file.</param>
    /// <param name="mode"><see cref="FileMode.Open"/> or <see cref="FileMode.OpenOrCreate"/>.</param>
    /// <param name="access">What the caller does with the file.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="IOException">The file cannot be opened, or its file system has no locks.</exception>
    public static async Task<FileStream> OpenAsync(
        string path, FileMode mode, FileAccess access, CancellationToken cancellationToken)
    {
        if (mode is not (FileMode.Open or FileMode.OpenOrCreate))
        {
            throw new ArgumentOutOfRangeException(nameof(mode), mode, "Use FileMode.Open or FileMode.OpenOrCreate.");
        }

        path = Path.GetFullPath(path);
        while (true)
        {
            if (Platform.Current.TryOpenInTurn(path, mode, access) is { } file)
            {
                return file;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(RetryMs), TimeProvider.System, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Blocks until it is this thread's turn at a lock file, which is created if it is missing.</summary>
    /// <exception cref="IOException">The file cannot be opened or locked, or the time has run out.</exception>
    internal static FileStream Open(string path, TimeSpan timeout)
    {
        path = Path.GetFullPath(path);
        FileStream? file = null;
        return SpinWait.SpinUntil(
            () => (file = Platform.Current.TryOpenInTurn(path, FileMode.OpenOrCreate, FileAccess.Write)) is not null, timeout)
            ? file!
            : throw new IOException($"Another process keeps {path} locked.");
    }

    /// <summary>Waits for a turn at a file that is already open. <see cref="OpenAsync"/> works on every system.</summary>
    /// <exception cref="DiskException">The file system has no such locks.</exception>
    [SupportedOSPlatform("linux")]
    public static async Task TakeAsync(FileStream file, CancellationToken cancellationToken)
    {
        while (!LinuxPlatform.TryTakeTurn(file))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(RetryMs), TimeProvider.System, cancellationToken).ConfigureAwait(false);
        }
    }
}
