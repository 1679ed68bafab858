namespace Bft.Gateway.Amqp;

/// <summary>Counts what the virtual hosts of a gateway hold, against its limits. Callers must hold the state's lock.</summary>
internal sealed class QueueBudget(Limits limits, TopicStore saved)
{
    /// <summary>A channel may have this many unacknowledged messages, however many the others have.</summary>
    public const int GuaranteedUnacked = 1000;

    private const int ReadAheadBytesMax = 16 * 1024 * 1024;

    public Limits Limits => limits;

    /// <summary>The contents that are in memory. Each counts once, however many queues hold it.</summary>
    public long CachedBytes { get; set; }

    /// <summary>The queues' references to their messages.</summary>
    public long IndexBytes { get; set; }

    /// <summary>Exchanges, queues and bindings.</summary>
    public long DeclaredBytes { get; set; }

    /// <summary>The part of those that is saved.</summary>
    public long SavedDeclaredBytes { get; set; }

    public int ChannelsAndConsumers { get; set; }

    public int Unacked { get; set; }

    public long TransactionBytes { get; set; }

    /// <summary>How large the certified state may be, which the retention of the gateway's topic decides.</summary>
    public long SavedBytesMax { get; set; } = long.MaxValue;

    /// <summary>The part of the index that each virtual host may use, however much the others have taken.</summary>
    public double GuaranteedPart { get; set; }

    /// <summary>How many bytes of new messages one queue may keep in memory. That is half of what the others leave.</summary>
    public long CacheShare => limits.CachedBytes - CachedBytes;

    /// <summary>How many bytes one queue may fetch ahead of its consumers.</summary>
    public long ReadAheadBytes =>
        Math.Clamp(((2 * limits.CachedBytes) - CachedBytes) / 4, Limits.GuaranteedBytes, ReadAheadBytesMax);

    /// <summary>Whether queues must keep their pages encoded, because a decoded one takes far more of the index.</summary>
    public bool IsIndexShort => IndexBytes > limits.IndexBytes / 4;

    /// <summary>Whether a larger state could lose its snapshot to retention, which holds four times the limit.</summary>
    public bool IsNearRetention => SavedFill > 1.5;

    /// <summary>Whether dead letters may enter only queues that hold nothing at all, because each is larger than its message.</summary>
    /// <remarks>That can stop a retry loop, so a low limit on memory does not cause it.</remarks>
    public bool IsExhausted => IsNearRetention || IndexBytes > 1.5 * Math.Max(limits.IndexBytes, Limits.UsualIndexBytes);

    /// <summary>Whether messages must wait for a commit, which measures how much the last ones have added.</summary>
    public bool NeedsCommit => saved.ExpectedBytes > Math.Max(SavedBytesMax / 10, SavedBytesMax - saved.Bytes);

    public double Fill => Math.Max(IndexFill, SavedFill);

    public double IndexFill => (double)IndexBytes / limits.IndexBytes;

    public double SavedFill => (double)saved.Bytes / SavedBytesMax;

    /// <summary>Notes that the saved state grows by at most so many bytes.</summary>
    public void ExpectSaved(long bytes)
    {
        saved.ExpectedBytes += bytes;
        if (NeedsCommit)
        {
            saved.Request();
        }
    }

    /// <exception cref="AmqpException">There is no room for the declaration.</exception>
    public void RequireRoom(int bytes, bool isSaved)
    {
        if (DeclaredBytes + bytes > limits.DeclaredBytes)
        {
            throw AmqpException.Precondition(
                "the gateway has no room for more exchanges, queues and bindings. Raise --limit declared-bytes");
        }

        // Declarations alone must not block the publishers, because no consumer could make room.
        if (isSaved && SavedDeclaredBytes + bytes > 0.7 * SavedBytesMax)
        {
            throw AmqpException.Precondition("the gateway's own topic has no room for more state. Raise its retention");
        }
    }
}
