namespace Bft.Client;

/// <summary>What publishers may hold together of messages that are not certified yet: a process with a thousand of them has no thousand times as much memory. Thread-safe.</summary>
/// <remarks>
/// All that hold something have equal shares, and wait (P4) when theirs is full; one that is alone has all of it, within P4 and <see cref="PublisherOptions.WaitingBatchesMax"/>. A smaller share makes smaller batches, fewer of them in flight,
/// and less kept for a slow witness (<see cref="PublisherOptions.SendQueueBytesMax"/>). Whoever holds less than 16 KiB takes another message all the same, so that nobody waits for others: beyond <see cref="BytesMax"/> that
/// much, and a message, for each publisher is the most. About a quarter of it is under way at a time; who has more to send then waits in line, and its batch grows (<see cref="SendScheduler"/>).
/// </remarks>
public sealed class PublishMemory
{
    /// <summary>What a publisher may hold whatever others do. Unit: bytes.</summary>
    internal const int LeastBytes = 16 * 1024;

    private const long BytesMin = 1024 * 1024;
    private long _bytes;
    private int _holders;

    /// <param name="bytesMax">See <see cref="BytesMax"/>.</param>
    /// <exception cref="ArgumentOutOfRangeException">Less than 1 MiB.</exception>
    public PublishMemory(long bytesMax)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bytesMax, BytesMin);
        BytesMax = bytesMax;
        Line = new SendScheduler(bytesMax / 4, static () => Environment.TickCount64);
    }

    /// <summary>Shared by all publishers of the process whose client names no other. <value>128 MiB.</value></summary>
    public static PublishMemory Shared { get; } = new(128L * 1024 * 1024);

    /// <summary>Bodies that are filled, wait, or are in flight. Unit: bytes. <value>At least 1 MiB.</value></summary>
    public long BytesMax { get; }

    /// <summary>What is held now. Unit: bytes; of each batch that is being filled, up to 4 KiB are not counted yet.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    internal SendScheduler Line { get; }

    internal long ShareBytes => Math.Max(LeastBytes, BytesMax / Math.Max(1, Volatile.Read(ref _holders)));

    /// <param name="weight">As cluster.yaml says (<see cref="Configuration.ClientEntry.Weight"/>): it counts in the line, not for what may be held.</param>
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
