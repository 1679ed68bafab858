using Bft.Client;
using Bft.Messaging;

namespace Bft.Sim.Groups;

internal enum JobKind
{
    /// <summary>It succeeds, unless the run makes it fail by chance.</summary>
    Ordinary,

    /// <summary>Its handler always fails.</summary>
    Poison,

    /// <summary>It crashes the process that runs it.</summary>
    Killer,
}

/// <summary>A job of a simulated topic, and what really happened to it.</summary>
internal sealed class GroupJob(MessagePosition position, Offset after, byte[] key, JobKind kind, long publishedAtMs)
{
    public MessagePosition Position => position;

    public Offset After => after;

    public byte[] Key => key;

    public JobKind Kind => kind;

    public long PublishedAtMs => publishedAtMs;

    public int Partition { get; } = Partitions.Of(key, position);

    /// <summary>The job before it with the same stream and key.</summary>
    public GroupJob? Previous { get; init; }

    public long? FirstDeliveredAtMs { get; set; }

    /// <summary>Whether a handler has completed it, or its dead letter is stored.</summary>
    public bool IsFinished { get; set; }
}
