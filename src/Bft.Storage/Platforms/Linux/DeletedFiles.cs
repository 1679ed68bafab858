using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>Files that have no name any more: gives their space back a little at a time, on a thread of its own.</summary>
/// <remarks>
/// What a file system frees it frees with its next commit, and every flush on it waits for that, whoever asked for it: 17 ms for 64 MiB on ext4 mounted with <c>discard</c>, 2 to 3 where it goes in steps.
/// A process that ends meanwhile leaves the rest to the system.
/// </remarks>
[SupportedOSPlatform("linux")]
internal static class DeletedFiles
{
    private const long StepBytes = 2L << 20;
    private const int StepMs = 5;

    /// <summary>Beyond that they are freed at once: descriptors are few, and whoever deletes so much needs the space.</summary>
    private const int WaitingMax = 64;

    private static readonly Lock StateLock = new();
    private static readonly Queue<SafeFileHandle> Waiting = new(); // bound: WaitingMax
    private static bool s_isRunning;

    /// <param name="file">Open for writing; closed when it is empty.</param>
    public static void Add(SafeFileHandle file)
    {
        lock (StateLock)
        {
            if (Waiting.Count < WaitingMax)
            {
                Waiting.Enqueue(file);
                if (!s_isRunning)
                {
                    s_isRunning = true;
                    new Thread(Run) { Name = "deletion", IsBackground = true }.Start();
                }

                return;
            }
        }

        file.Dispose();
    }

    private static void Run()
    {
        while (Take() is { } file)
        {
            using (file)
            {
                for (long left = BytesToFree(file) - StepBytes; left > 0 && Posix.FTruncate(file, left) == 0; left -= StepBytes)
                {
                    Task.Delay(TimeSpan.FromMilliseconds(StepMs), TimeProvider.System).Wait();
                }
            }
        }
    }

    private static SafeFileHandle? Take()
    {
        lock (StateLock)
        {
            s_isRunning = Waiting.TryDequeue(out SafeFileHandle? file);
            return file;
        }
    }

    /// <summary>None of a file that has another name: a backup of hard links keeps what it holds.</summary>
    private static long BytesToFree(SafeFileHandle file)
    {
        try
        {
            return FileStatus.Of(file, "a deleted file").Names > 0 ? 0 : RandomAccess.GetLength(file);
        }
        catch (Exception refused) when (refused is DiskException || DiskException.IsRefusal(refused))
        {
            return 0;
        }
    }
}
