using System.Diagnostics;

namespace Bft.Cli.Tests.Support;

/// <summary>Waits for something that happens soon, and fails the test when it does not.</summary>
public static class Deadline
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(20);

    public static async Task UntilAsync(Func<bool> isSo, Func<string> otherwise)
    {
        long begun = Stopwatch.GetTimestamp();
        while (!isSo())
        {
            Assert.True(Stopwatch.GetElapsedTime(begun) < Limit, $"Not within {Limit.TotalSeconds} s: {otherwise()}");
            await Task.Delay(Poll);
        }
    }

    /// <summary>Waits for the end of the process whose id is in a file.</summary>
    public static async Task UntilEndedAsync(string idFile)
    {
        // The link is gone for a process that has ended, even if nobody has reaped it.
        string folder = $"/proc/{(await File.ReadAllTextAsync(idFile)).Trim()}/cwd/.";
        await UntilAsync(() => !Directory.Exists(folder), () => "The process still runs.");
    }
}
