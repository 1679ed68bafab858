using System.Runtime.InteropServices;

namespace Bft.Bench.Measuring;

/// <summary>Reads processor time from the kernel's clocks. /proc counts in steps of 10 ms, which is too coarse for one message.</summary>
internal static partial class ProcessorTime
{
    private const int EndedChildren = -1; // getrusage(2): RUSAGE_CHILDREN
    private const int UsageFields = 18; // struct rusage, which begins with the user and the system time

    /// <summary>Returns the seconds of some running processes, of this one, and of its children that have ended.</summary>
    /// <exception cref="IOException">One of the processes has ended.</exception>
    public static double SecondsOf(IEnumerable<int> processes)
    {
        Span<long> fields = stackalloc long[UsageFields];
        _ = GetUsage(EndedChildren, fields);
        double seconds = fields[0] + fields[2] + ((fields[1] + fields[3]) / 1e6);
        foreach (int process in processes.Append(Environment.ProcessId))
        {
            if (GetClock(process, out int clock) != 0 || GetTime(clock, fields) != 0)
            {
                throw new IOException($"The process {process} has ended.");
            }

            seconds += fields[0] + (fields[1] / 1e9);
        }

        return seconds;
    }

    [LibraryImport("libc", EntryPoint = "getrusage")]
    private static partial int GetUsage(int who, Span<long> usage);

    [LibraryImport("libc", EntryPoint = "clock_getcpuclockid")]
    private static partial int GetClock(int process, out int clock);

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int GetTime(int clock, Span<long> time);
}
