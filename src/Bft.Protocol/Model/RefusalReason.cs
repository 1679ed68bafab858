namespace Bft.Protocol.Model;

/// <summary>Why a witness refused a batch. The numeric values are part of the wire format.</summary>
public enum RefusalReason : byte
{
    /// <summary>This version does not know the reason. The publisher retries.</summary>
    Unknown = 0,

    /// <summary>The data is not a valid batch.</summary>
    Malformed = 1,

    /// <summary>The topic's policy does not allow this client to publish.</summary>
    NotAllowed = 2,

    /// <summary>The batch exceeds a cluster limit, or would start more streams than the witness allows (C3).</summary>
    OverLimit = 3,

    /// <summary>The publisher's signature is invalid.</summary>
    BadSignature = 4,

    /// <summary>The batch was signed for another cluster or epoch.</summary>
    OtherCluster = 5,

    /// <summary>
    /// A different batch is already acknowledged or certified for this slot. The refusal proves it (W3, P6).
    /// </summary>
    Conflict = 6,

    /// <summary>
    /// The slot is older than the oldest retained batch. The refusal carries the latest certificate (P6).
    /// </summary>
    BelowFloor = 7,

    /// <summary>
    /// The batch is too far ahead of the stream. It is accepted once earlier batches are acknowledged (W4).
    /// </summary>
    OutOfWindow = 8,

    /// <summary>
    /// The incarnation is more than a day ahead of the witness's clock. The refusal ends as time passes.
    /// </summary>
    TooFarAhead = 9,

    /// <summary>
    /// The publisher has too many active incarnations in this topic. It must wait or start a new one (W11, P6).
    /// </summary>
    Full = 10,

    /// <summary>The incarnation was retired. The publisher must start a new one (W11, P6).</summary>
    Retired = 11,

    /// <summary>The witness has evidence that this publisher signed two batches for one slot (W10).</summary>
    ProvenFaulty = 12,

    /// <summary>The witness is shutting down. The publisher retries.</summary>
    ShuttingDown = 13,

    /// <summary>The topic matches no entry in the witness's cluster.yaml.</summary>
    UnknownTopic = 14,

    /// <summary>The witness has no room for the batch. The publisher waits, and tries again (S5).</summary>
    NoRoom = 15,
}

/// <summary>What a publisher makes of a reason.</summary>
internal static class RefusalReasons
{
    /// <summary>Waiting does not help: when f + 1 witnesses say so, one of them is correct and the publish has failed.</summary>
    public static bool IsPermanent(this RefusalReason reason) => reason is RefusalReason.Malformed or RefusalReason.NotAllowed or RefusalReason.OverLimit
        or RefusalReason.BadSignature or RefusalReason.OtherCluster or RefusalReason.ProvenFaulty or RefusalReason.UnknownTopic;

    /// <summary>P6: a new incarnation helps, and nothing else surely does.</summary>
    public static bool CallsForNewIncarnation(this RefusalReason reason) => reason is RefusalReason.Full or RefusalReason.Retired or RefusalReason.BelowFloor;
}
