namespace Bft.Protocol.Verification;

/// <summary>Why a batch, certificate, receipt or piece of evidence failed verification.</summary>
/// <remarks><see cref="RejectSentence.Of"/> describes a reason in words.</remarks>
public enum RejectReason
{
    /// <summary>Verification succeeded.</summary>
    None = 0,

    /// <summary>The data is damaged or in the wrong format.</summary>
    Malformed,

    /// <summary>The data was signed for another cluster.</summary>
    OtherCluster,

    /// <summary>The data belongs to an epoch whose committee is not known.</summary>
    OtherEpoch,

    /// <summary>The data names a witness index that the cluster does not have.</summary>
    UnknownWitness,

    /// <summary>A signature is invalid.</summary>
    BadSignature,

    /// <summary>The publisher's key is not a valid Ed25519 public key.</summary>
    BadKey,

    /// <summary>The data exceeds one of the cluster's limits.</summary>
    OverLimit,

    /// <summary>The batch body does not match the length or hash that the publisher signed.</summary>
    OtherBody,

    /// <summary>The batch's chunk table does not list each chunk and each message exactly once.</summary>
    BadTable,

    /// <summary>An acknowledgement covers a range of batches that is reversed or longer than the window.</summary>
    BadBase,

    /// <summary>A Merkle path does not lead to the signed root hash.</summary>
    BadPath,

    /// <summary>A certificate lists the same witness twice.</summary>
    DuplicateWitness,

    /// <summary>A certificate has fewer than a quorum of witnesses.</summary>
    UnderQuorum,

    /// <summary>A batch statement does not match the digest that refers to it.</summary>
    OtherDigest,

    /// <summary>The two statements in the evidence do not contradict each other.</summary>
    NoConflict,

    /// <summary>The statement was signed for another witness, client or connection.</summary>
    OtherParty,

    /// <summary>The certificate or receipt does not cover the batches or messages that it is presented for.</summary>
    OtherSlot,

    /// <summary>The data belongs to a topic other than the requested one.</summary>
    OtherTopic,

    /// <summary>The batch's link to its predecessor does not match its sequence number (P1).</summary>
    BadAncestor,

    /// <summary>A filtered body lacks a chunk that matches the filter, or has another in its place (R8).</summary>
    IncompleteSelection,

    /// <summary>A change of committee contradicts the known changes, or breaks the rules for a change (E1).</summary>
    OtherCommittee,
}
