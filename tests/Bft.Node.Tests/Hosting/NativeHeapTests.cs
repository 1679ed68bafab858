using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Bft.Node.Tests.Hosting;

public sealed class NativeHeapTests
{
    private const int BlockBytes = 64 * 1024, Pairs = 1000;

    [GlibcFact]
    public void Free_blocks_between_used_ones_leave_the_memory()
    {
        nint[][] pairs = [.. Enumerable.Range(0, 2 * Pairs).Select(_ => Marshal.AllocHGlobal(BlockBytes)).Chunk(2)];
        nint[] middles = [.. pairs.Select(pair => pair[0] + (BlockBytes / 2))];
        Array.ForEach(middles, middle => Marshal.WriteByte(middle, 1));
        Array.ForEach(pairs, pair => Marshal.FreeHGlobal(pair[0]));
        int before = CountResident(middles);

        Assert.True(ServiceDefaults.NativeHeap.TryTrim());

        int after = CountResident(middles);
        Array.ForEach(pairs, pair => Marshal.FreeHGlobal(pair[1]));
        Assert.True(after < before / 2, $"Of {before} free pages, {after} are still resident.");
    }

    /// <summary>The page map has eight bytes for each page, whose highest bit says that it is resident.</summary>
    private static int CountResident(nint[] addresses)
    {
        using SafeFileHandle map = File.OpenHandle("/proc/self/pagemap");
        byte[] entry = new byte[sizeof(long)];
        return addresses.Count(address =>
            RandomAccess.Read(map, entry, address / Environment.SystemPageSize * entry.Length) == entry.Length
            && BitConverter.ToInt64(entry) < 0);
    }

    [AttributeUsage(AttributeTargets.Method)]
    private sealed class GlibcFactAttribute : ProgramFactAttribute
    {
        public GlibcFactAttribute() => Skip = OutsideProgram.SkipReason(
            "glibc", NativeLibrary.TryLoad("libc.so.6", out nint libc) && NativeLibrary.TryGetExport(libc, "malloc_trim", out _));
    }
}
