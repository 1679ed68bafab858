namespace Bft.Client;

/// <summary>Limits the memory that publishers hold together for uncertified messages. It is thread-safe.</summary>
/// <remarks>
/// Publishers that hold messages get equal shares, and one whose share is full waits. A smaller share means smaller
/// batches, fewer in flight, and less kept for a slow witness. A publisher that holds less than 16 KiB may always take
/// one more message, so the total can exceed <see cref="BytesMax"/> by that much for each publisher. About a quarter of
/// the limit is in flight at a time.
/// </remarks>
public sealed class PublishMemory
{
    /// <summary>What a publisher may hold whatever others do. Unit: bytes.</summary>
    internal const int LeastBytes = 16 * 1024;

    private const long BytesMin = 1024 * 1024;
    private long _bytes;
    private int _holders;

    /// <summary>Creates a limit of this many bytes.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The limit is less than 1 MiB.</exception>
    public PublishMemory(long bytesMax)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bytesMax, BytesMin);
        BytesMax = bytesMax;
        Scheduler = new SendScheduler(bytesMax / 4, static () => TimeProvider.System.MonotonicMs);
    }

    /// <summary>The default limit, 128 MiB, which all clients of the process share.</summary>
    public static PublishMemory Shared { get; } = new(128L * 1024 * 1024);

    /// <summary>The limit, in bytes, for batches that are being filled, waiting or in flight.</summary>
    public long BytesMax { get; }

    /// <summary>The bytes held now. Up to 4 KiB of each batch that is being filled are not counted yet.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    internal SendScheduler Scheduler { get; }

    internal long ShareBytes => Math.Max(LeastBytes, BytesMax / Math.Max(1, Volatile.Read(ref _holders)));

    /// <param name="weight">The <see cref="Configuration.ClientEntry.Weight"/> in cluster.yaml. It affects the order of sending, not the share of memory.</param>
    internal MemoryShare Join(int weight = 1) => new(this, weight);

    internal void Add(long bytes, int holders)
    {
        Interlocked.Add(ref _bytes, bytes);
        if (holders != 0)
        {
            Interlocked.Add(ref _holders, holders);
        }
    }
}
