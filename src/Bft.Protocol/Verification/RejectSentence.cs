namespace Bft.Protocol.Verification;

/// <summary>Describes a <see cref="RejectReason"/> in words.</summary>
internal static class RejectSentence
{
    /// <summary>
    /// Returns a lower-case clause without a full stop, to follow text such as "The receipt is invalid: ".
    /// </summary>
    public static string Of(RejectReason reason) => reason switch
    {
        RejectReason.Malformed => "the data is damaged or in the wrong format",
        RejectReason.OtherCluster => "it belongs to another cluster",
        RejectReason.OtherEpoch => "it belongs to another epoch of the cluster",
        RejectReason.UnknownWitness => "it names a witness that is not in the cluster",
        RejectReason.BadSignature => "a signature is invalid (the data was changed, or another key signed it)",
        RejectReason.BadKey => "the publisher's key is not a valid Ed25519 public key",
        RejectReason.OverLimit => "it exceeds a limit on the number or size of messages or chunks",
        RejectReason.OtherBody => "the batch body does not match the length or hash that the publisher signed",
        RejectReason.BadTable => "the batch's chunk table does not match its messages",
        RejectReason.BadBase => "an acknowledgement covers an invalid range of batches",
        RejectReason.BadPath => "the content does not match the signed hash",
        RejectReason.DuplicateWitness => "a witness appears in the certificate twice",
        RejectReason.UnderQuorum => "fewer than a quorum of witnesses signed it",
        RejectReason.OtherDigest => "the certificate is for a different batch",
        RejectReason.NoConflict => "the two statements do not contradict each other",
        RejectReason.OtherParty => "it was signed for another witness, client or connection",
        RejectReason.OtherSlot => "the certificate does not cover these messages",
        RejectReason.OtherTopic => "it belongs to another topic",
        RejectReason.BadAncestor => "the batch's link to its predecessor is invalid (a first batch links to nothing or "
            + "to an earlier incarnation, and any other batch to the one before it)",
        RejectReason.IncompleteSelection => "messages that match the subject filter are missing or changed",
        RejectReason.OtherCommittee => "it names a change of committee that this cluster has not made",
        _ => $"it was rejected ({reason})",
    };
}
