using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>Why the rules refuse a batch, in words: who writes a client of their own sees a number otherwise.</summary>
internal static class RefusalSentence
{
    public static string Of(RefusalReason reason) => reason switch
    {
        RefusalReason.Conflict => "the witness has already acknowledged a different batch with this sequence number",
        RefusalReason.BelowFloor => "the batch's sequence number is older than the oldest one that this witness retains",
        RefusalReason.OutOfWindow =>
            "the batch is too far ahead of the last certified batch; send the earlier batches first",
        RefusalReason.TooFarAhead => "the publisher's session (incarnation) starts more than a day ahead of this "
            + "witness's clock; check both clocks",
        RefusalReason.Full => "the publisher has reached the limit on live sessions (incarnations) in this topic, and "
            + "all of them have unfinished batches",
        RefusalReason.Retired => "the publisher's session (incarnation) was retired; start a new one",
        RefusalReason.ProvenFaulty =>
            "the publisher is proven faulty: it signed two different batches with the same sequence number",
        _ => $"the batch was refused ({reason})",
    };
}
