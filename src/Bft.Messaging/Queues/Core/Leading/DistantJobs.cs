namespace Bft.Messaging;

/// <summary>The jobs that their senders have delayed for long, with the earliest first. Each takes 52 bytes.</summary>
/// <remarks>They fill several heaps of one size, because a single heap that doubles would need twice the memory.</remarks>
internal sealed class DistantJobs
{
    private const int HeapLength = 1 << 15;

    private static readonly Comparer<JobFacts> ByDue = Comparer<JobFacts>.Create((left, right) =>
        left.DueMs != right.DueMs ? left.DueMs.CompareTo(right.DueMs) : JobId.Compare(left.Id, right.Id));

    private readonly List<PriorityQueue<byte, JobFacts>> _heaps = []; // none is empty; bound: DelayedMax jobs in all

    public int Count { get; private set; }

    /// <summary>When the earliest is due. There must be one.</summary>
    public long FirstDueMs => _heaps.Min(heap => FirstOf(heap).DueMs);

    public void Add(JobFacts job)
    {
        if (_heaps.FindLast(static heap => heap.Count < HeapLength) is not { } withRoom)
        {
            _heaps.Add(withRoom = new PriorityQueue<byte, JobFacts>(_heaps.Count == 0 ? 0 : HeapLength, ByDue));
        }

        withRoom.Enqueue(0, job);
        Count++;
    }

    /// <summary>Removes and returns the earliest job, if it is due at a time.</summary>
    public JobFacts? TryTake(long dueByMs)
    {
        if (_heaps.MinBy(FirstOf, ByDue) is not { } heap || FirstOf(heap).DueMs > dueByMs)
        {
            return null;
        }

        JobFacts first = FirstOf(heap);
        heap.Dequeue();
        _ = heap.Count == 0 && _heaps.Remove(heap);
        Count--;
        return first;
    }

    public void Remove(IReadOnlySet<StreamKey> streams)
    {
        JobFacts[] kept =
            [.. _heaps.SelectMany(heap => heap.UnorderedItems).Select(job => job.Priority)
                .Where(job => !streams.Contains(job.Id.Stream))];
        Clear();
        Array.ForEach(kept, Add);
    }

    public void Clear()
    {
        _heaps.Clear();
        Count = 0;
    }

    private static JobFacts FirstOf(PriorityQueue<byte, JobFacts> heap) => heap.TryPeek(out _, out JobFacts first) ? first : default;
}
