using Bft.Protocol.Membership;

namespace Bft.Node;

/// <summary>
/// Returns unused memory to the operating system once the witness is idle after a load. The runtime collects garbage
/// only when it allocates, so an idle witness would otherwise keep that memory.
/// </summary>
/// <remarks>
/// A collection pauses the process, and all witnesses become idle together. Each therefore waits one second longer than
/// the previous one, so that the others still form a quorum.
/// </remarks>
/// <param name="self">Which witness.</param>
/// <param name="collect">Collects, and says what is left on the heap. Unit: bytes.</param>
internal sealed class IdleMemoryTrimmer(WitnessIndex self, Func<long> collect)
{
    private const int RestSeconds = 10;

    /// <summary>Allocated in a second by heartbeats, retention (360 KiB where topics are many) and a few batches. Unit: bytes.</summary>
    private const long RestBytesMax = 1024 * 1024;

    /// <summary>A load that allocated less left nothing that is worth a pause. Unit: bytes.</summary>
    private const long LoadBytesMin = 16 * 1024 * 1024;

    private long _allocated;
    private long _loadBytes; // since the last collection
    private long _heapBytes; // after it
    private long _restSeconds;

    /// <summary>Compacts the heap of this process, and returns its free pages.</summary>
    public static long Collect()
    {
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        return GC.GetTotalMemory(forceFullCollection: false);
    }

    /// <summary>A second has passed.</summary>
    /// <param name="allocated">Since the process began. Unit: bytes.</param>
    public void OnSecond(long allocated)
    {
        long bytes = allocated - _allocated;
        _allocated = allocated;
        if (bytes > RestBytesMax)
        {
            _loadBytes += bytes;
            _restSeconds = 0;
            return;
        }

        // A pause follows the heap's size: nobody gets a long one for a short load.
        if (++_restSeconds == RestSeconds + self.Value && _loadBytes >= Math.Max(LoadBytesMin, _heapBytes))
        {
            _heapBytes = collect();
            _loadBytes = 0;
        }
    }
}
