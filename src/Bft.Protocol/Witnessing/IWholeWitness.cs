using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What a stream asks of the witness that it is part of.</summary>
internal interface IWholeWitness
{
    /// <summary>The newest committee.</summary>
    Committee Committee { get; }

    /// <summary>E4, E6: whether this witness is a member, and has taken over as much as the stream needs.</summary>
    bool MayAck(StreamWitness stream);

    /// <summary>E7: whether the topic's policy admits a publisher whose batch was only kept.</summary>
    bool MayPublish(StreamHeader header);

    /// <summary>X2: tells whether the target of a link is purged, so that it counts as stored.</summary>
    bool IsPurged(StreamHeader header, Ancestor link);

    IDirectoryView? Directory { get; }

    /// <summary>E6: the stream has kept a batch, which it may come to ack.</summary>
    void OnKept(StreamWitness stream);

    /// <summary>C3: whose stream it is became known.</summary>
    void OnNamed(StreamHeader header);

    /// <summary>W4: what all streams hold.</summary>
    HeldBytes HeldBytes { get; }

    /// <summary>C3: what all streams have acked and not stored.</summary>
    UncertifiedSlots UncertifiedSlots { get; }

    /// <summary>f + 1 acked it. One that counts more than the others as uncertified must not keep it from a certificate.</summary>
    bool IsAckedByCorrect(BatchRef batch);

    /// <summary>W9: false where an ack may be forgotten. There batches are only held, for certificates that may cover them.</summary>
    /// <param name="header">The stream; null for one that is not known yet.</param>
    bool MayAckIn(StreamHeader? header);

    /// <summary>W9: memory was lost long ago. Publishers of older streams get acks of me in new incarnations.</summary>
    bool IsWholeAgain { get; }

    /// <summary>W1: whether a link's target is at or below the stored tip of its own stream.</summary>
    bool IsStored(StreamHeader header, Ancestor link);

    /// <summary>W10: evidence against the stream's publisher is recorded, told, and outlives the stream, which may be forgotten (W11).</summary>
    void Keep(VerifiedEvidence evidence, WitnessEffects effects);
}
