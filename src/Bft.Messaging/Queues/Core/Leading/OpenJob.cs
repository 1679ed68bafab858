using System.Runtime.InteropServices;

namespace Bft.Messaging;

/// <summary>What a leader must know of a job while it does not keep the job's content.</summary>
/// <param name="Id">The job.</param>
/// <param name="DueMs">The time that its sender set for it, in milliseconds since 1970, or 0.</param>
/// <param name="Key">The hash of its key, or 0 without one. Two keys with one hash only wait for each other.</param>
/// <param name="Bytes">The size of its content in memory.</param>
/// <param name="EndsBatch">Whether it is the last message of its batch.</param>
/// <param name="IsLarge">Whether it is a large message, whose parts only its worker collects.</param>
/// <param name="IsOrdered">Whether it has a position in its topic's order.</param>
[StructLayout(LayoutKind.Sequential, Pack = 4)]
internal readonly record struct JobFacts(
    JobId Id, long DueMs, ulong Key, int Bytes, bool EndsBatch, bool IsLarge = false, bool IsOrdered = false);

/// <summary>A job that a leader has read and that is not finished. Only the queue changes it.</summary>
/// <param name="facts">What was read.</param>
/// <param name="order">Its place among the jobs that the leader has read.</param>
/// <param name="share">The share against which it counts.</param>
internal sealed class OpenJob(JobFacts facts, long order, JobShare share)
{
    public static Comparer<OpenJob> ByOrder { get; } = Comparer<OpenJob>.Create((left, right) => left.Order.CompareTo(right.Order));

    public static Comparer<OpenJob> ByTime { get; } = Comparer<OpenJob>.Create((left, right) =>
        left.TimeMs != right.TimeMs ? left.TimeMs.CompareTo(right.TimeMs) : left.Order.CompareTo(right.Order));

    public JobShare Share => share;

    public JobFacts Facts => facts;

    public JobId Id => facts.Id;

    /// <summary>Jobs run in this order. A delayed job gets a new place when it becomes due.</summary>
    public long Order { get; set; } = order;

    public Stage Stage { get; set; }

    public Mark Mark { get; set; } = new(Count: 0, Version: 0, Holder: 0, DueMs: 0);

    /// <summary>Whatever the host needs to deliver the job, or null if it must be fetched again.</summary>
    public object? Content { get; set; }

    /// <summary>Whether it is about to be handed out, or to become a dead letter.</summary>
    public bool NeedsContent { get; set; }

    /// <summary>Whether its sender's delay is over, and it has its place among the jobs with its key.</summary>
    public bool HasEntered { get; set; }

    public bool IsFinished { get; set; }

    /// <summary>While it is delayed, when that ends.</summary>
    public long TimeMs { get; set; }

    /// <summary>The open job that this one repeats, and for whose outcome it waits.</summary>
    public OpenJob? EarlierCopy { get; set; }

    /// <summary>The job that waits for this one's outcome.</summary>
    public OpenJob? LaterCopy { get; set; }

    public KeyQueue? Queue { get; set; }

    public LinkedListNode<OpenJob>? InQueue { get; set; }

    public LinkedListNode<OpenJob>? InCache { get; set; }
}

/// <summary>The open jobs with one key, in order.</summary>
internal sealed class KeyQueue
{
    public LinkedList<OpenJob> Jobs { get; } = []; // bound: the open jobs

    /// <summary>How many of them are held by a worker.</summary>
    public int Taken { get; set; }
}

/// <summary>Publishers choose the keys, so a table's hash is seeded for each process.</summary>
internal readonly record struct KeyHash(ulong Key)
{
    public override int GetHashCode() => unchecked(HashCode.Combine((int)Key, (int)(Key >> 32)));
}
