using System.Globalization;

namespace Bft.ServiceDefaults;

/// <summary>What the operating system grants this process.</summary>
/// <param name="Descriptors">The most files and sockets that it may have open (RLIMIT_NOFILE).</param>
/// <param name="DescriptorsInUse">Those that are open already, apart from the runtime's assemblies.</param>
/// <param name="HeapBytes">The most that the heap may use: its configured limit, or a share of the container's memory.</param>
internal sealed record SystemLimits(long Descriptors, int DescriptorsInUse, long HeapBytes)
{
    private const string DescriptorRow = "Max open files";

    public static SystemLimits Read()
    {
        long heapBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        try
        {
            // The soft limit, in the first column, is the one that applies. The program raises it at its start.
            string row = File.ReadLines("/proc/self/limits").First(line => line.StartsWith(DescriptorRow, StringComparison.Ordinal));
            string soft = row[DescriptorRow.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)[0];
            int inUse = Directory.GetFileSystemEntries("/proc/self/fd")
                .Count(path => new FileInfo(path).LinkTarget?.EndsWith(".dll", StringComparison.Ordinal) == false);
            return new SystemLimits(
                long.TryParse(soft, CultureInfo.InvariantCulture, out long descriptors) ? descriptors : int.MaxValue, inUse, heapBytes);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Without /proc the limit is unknown, and nothing is lowered for it.
            return new SystemLimits(int.MaxValue, 0, heapBytes);
        }
    }
}
