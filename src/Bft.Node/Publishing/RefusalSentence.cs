using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>Why the rules refuse a batch, in words: who writes a client of their own sees a number otherwise.</summary>
internal static class RefusalSentence
{
    public static string Of(RefusalReason reason) => reason switch
    {
        RefusalReason.OverLimit => "the witness keeps as many streams as it may, of this publisher or in all, and this batch would begin another",
        RefusalReason.Conflict => "another batch was acked in this slot",
        RefusalReason.BelowFloor => "the slot lies below what this witness keeps",
        RefusalReason.OutOfWindow => "the slot lies too far above the last one that is certified; send those below it first",
        RefusalReason.TooFarAhead => "the incarnation is more than a day ahead of this witness's clock",
        RefusalReason.Full => "this publisher has as many live incarnations in the topic as it may, and all have work left",
        RefusalReason.Retired => "the incarnation was retired; go on with a new one",
        RefusalReason.ProvenFaulty => "two batches of this publisher in one slot were shown",
        _ => $"the batch was refused ({reason})",
    };
}
