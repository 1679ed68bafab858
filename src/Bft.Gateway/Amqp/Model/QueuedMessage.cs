using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway.Amqp;

internal enum MessageState : byte
{
    /// <summary>It waits for its first delivery since its page was read.</summary>
    Fresh,

    /// <summary>It waits again, because a consumer has given it back.</summary>
    Returned,

    /// <summary>A consumer has it.</summary>
    Taken,

    Gone,
}

/// <summary>A queue's reference to a certified message, whose content may be only at the witnesses.</summary>
internal sealed class QueuedMessage(KnownStream stream, ulong sequence, int index)
{
    /// <summary>Makes another reference to the same certified message.</summary>
    public QueuedMessage(QueuedMessage original)
        : this(original.Stream, original.Sequence, original.Index) => OrderBatch = original.OrderBatch;

    public KnownStream Stream => stream;

    public ulong Sequence => sequence;

    public int Index => index;

    public MessagePosition Position => new(stream.Id, new Sequence(sequence), index);

    /// <summary>The position of its batch in the topic's order, or -1. A fetch of its content does not show that.</summary>
    public long OrderBatch { get; set; } = -1;

    /// <summary>When it expires, in milliseconds since 1970, or 0 if it never does.</summary>
    public long ExpiresAt { get; set; }

    /// <summary>The body's length in a queue that limits its bytes, and otherwise 0, which is shorter to save.</summary>
    public int BodyBytes { get; set; }

    /// <summary>The content takes at most two to the power of this many bytes.</summary>
    public byte Magnitude { get; set; }

    /// <summary>Whether a fetch has found neither the message nor a copy.</summary>
    public bool IsDeleted { get; set; }

    public bool IsRedelivered { get; set; }

    /// <summary>Whether a consumer has rejected it, and <see cref="SettlementOrder"/> holds that back.</summary>
    public bool IsRejectionHeld { get; set; }

    /// <summary>How often consumers have given it back. Only quorum queues count that.</summary>
    public int Returns { get; set; }

    /// <summary>Why a waiting dead letter has left its queue. It needs no <see cref="Returns"/>, and is saved in their place.</summary>
    public DeathCause Cause { get => (DeathCause)Returns; init => Returns = (int)value; }

    public DeathHistory? Deaths { get; init; }

    public Content? Content { get; set; }

    public MessageState State { get; set; }

    public Page Page { get; set; } = null!;

    /// <summary>Its place in its page.</summary>
    public ushort Slot { get; set; }

    /// <summary>Whether a purge of the topic has deleted it, or retention has and the gateway lacks its content.</summary>
    public bool IsLost => stream.IsPurged || (Content is null && (IsDeleted || sequence < stream.Floor));

    /// <summary>What the reference takes of memory.</summary>
    public int IndexBytes => Deaths is null ? 104 : 264 + (128 * Deaths.Deaths.Count);
}
