using Bft.Client;

namespace Bft.Messaging;

internal enum JobState
{
    /// <summary>It waits for an earlier job with its key, or for its turn.</summary>
    Waiting,
    Running,

    /// <summary>It was returned, and waits for its delay.</summary>
    Delayed,

    /// <summary>Its dead letter is being published.</summary>
    Dying,

    /// <summary>It is no job, but keeps the progress from passing the first part of a large message.</summary>
    Holding,

    /// <summary>It is finished, or its partition was given up.</summary>
    Gone,
}

/// <summary>A job in a <see cref="WorkQueue"/>. The host sets the first properties, and only the queue changes the rest.</summary>
/// <param name="position">Where the job is in its topic.</param>
/// <param name="after">The offset after it.</param>
/// <param name="partition">Its partition.</param>
internal sealed class QueuedJob(MessagePosition position, Offset after, int partition)
{
    public MessagePosition Position => position;

    public Offset After => after;

    public int Partition => partition;

    /// <summary>The hash of the job's key, or null without one. Two keys with one hash only wait for each other.</summary>
    public ulong? Key { get; init; }

    public int Bytes { get; init; }

    /// <summary>Whatever the host wants back.</summary>
    public object? Content { get; init; }

    public JobState State { get; set; }

    /// <summary>The deliveries so far, including those that may have happened elsewhere.</summary>
    public int Count { get; set; }

    public bool RunsAlone { get; set; }

    /// <summary>The number of the record that must be stored before the next delivery.</summary>
    public long RecordNumber { get; set; }

    /// <summary>Whether its next delivery is recorded and has not happened yet.</summary>
    public bool IsAnnounced { get; set; }

    /// <summary>When its delay or its time to acknowledge ends.</summary>
    public long DueMs { get; set; }

    public LinkedListNode<QueuedJob>? InStream { get; set; }

    public LinkedListNode<QueuedJob>? InKey { get; set; }
}
