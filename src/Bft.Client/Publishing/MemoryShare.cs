namespace Bft.Client;

/// <summary>One publisher's part of a <see cref="PublishMemory"/>. Thread-safe.</summary>
internal sealed class MemoryShare(PublishMemory memory, int weight)
{
    /// <summary>Equal places: who came first.</summary>
    public static readonly IComparer<MemoryShare> ByPlace = Comparer<MemoryShare>.Create((left, right) => left.Place.CompareTo(right.Place));

    private long _held;

    /// <summary>What it may hold now. Unit: bytes.</summary>
    public long BytesMax => memory.ShareBytes;

    /// <summary>Where it waits when others have much under way.</summary>
    public SendScheduler Scheduler => memory.Scheduler;

    /// <summary>At least 1.</summary>
    public int Weight => weight;

    /// <summary>Whether it is queued in the scheduler. The scheduler writes this property and the next two.</summary>
    public bool IsWaiting { get; set; }

    /// <summary>Where its next batch begins, in what each had by its weight, and when it came. Does not change while it waits.</summary>
    public (long Start, long Number) Place { get; set; }

    /// <summary>Where its last batch ended.</summary>
    public long End { get; set; }

    /// <summary>Told that it is next; must not block.</summary>
    public Action OnTurn { get; set; } = static () => { };

    public bool IsFull => Volatile.Read(ref _held) is >= PublishMemory.LeastBytes and var held && (held >= BytesMax || memory.Bytes >= memory.BytesMax);

    /// <summary>It took its memory while there were fewer to share with.</summary>
    /// <param name="batchBytes">Of its next batch, which does not count: one message may be larger than any share.</param>
    public bool IsFarAboveShare(int batchBytes) => (Volatile.Read(ref _held) - batchBytes) / 2 > BytesMax;

    public void Take(int bytes)
    {
        if (bytes > 0)
        {
            memory.Add(bytes, Interlocked.Add(ref _held, bytes) == bytes ? 1 : 0);
        }
    }

    public void GiveBack(int bytes)
    {
        if (bytes > 0)
        {
            memory.Add(-bytes, Interlocked.Add(ref _held, -bytes) == 0 ? -1 : 0);
        }
    }
}
