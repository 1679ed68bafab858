using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What a witness makes durable. Replayed in order, the records rebuild it exactly (W9).</summary>
internal abstract record WitnessRecord;

/// <summary>A run of the process began; durable before the run's first ack.</summary>
/// <param name="Run">Which.</param>
/// <param name="Last">The last mark of it that was replayed, where a checkpoint says so; null for the run that begins, whose marks follow.</param>
internal sealed record RunRecord(Run Run, Mark? Last = null) : WitnessRecord;

/// <summary>W9: the last root of a peer, by run and mark, with one ack under it.</summary>
internal sealed record PeerRootRecord(AckBundle Bundle) : WitnessRecord;

/// <summary>W9: a root of mine was seen that I do not remember.</summary>
/// <param name="Before">Roots of earlier runs prove nothing more.</param>
/// <param name="Until">Never ack in an incarnation with a counter up to it: I may have, and forgotten. Unit: milliseconds since 1970.</param>
internal sealed record LostMemoryRecord(Run Before, ulong Until) : WitnessRecord;

/// <summary>A batch, body and all.</summary>
/// <param name="Batch">The batch; its body's memory may be given back when the record is durable.</param>
/// <param name="AckBase">W1: the base of the ack that this record stands for; null for a covered batch that is stored without an ack (W5).</param>
internal sealed record BatchRecord(VerifiedBatch Batch, Sequence? AckBase) : WitnessRecord;

/// <summary>A certificate; all slots that it covers above the one before it have their bodies recorded already (W7).</summary>
internal sealed record CertificateRecord(VerifiedCertificate Certificate) : WitnessRecord;

/// <summary>
/// W11: an incarnation is no longer live, and its publisher alone cannot bring it or a lower one back.
/// The record stands before the first ack in the incarnation that took its place.
/// </summary>
internal sealed record RetiredRecord(StreamHeader Header) : WitnessRecord;

/// <summary>W11: a release before 0.3.0 forgot a retired stream of which nothing was certified.</summary>
internal sealed record ForgottenRecord(StreamId Stream) : WitnessRecord;

/// <summary>W11, in a checkpoint: a release before 0.3.0 may have forgotten acks in this incarnation or a lower one.</summary>
internal sealed record ForgottenMarkRecord(StreamHeader Header) : WitnessRecord;

/// <summary>S3: bodies of the stream below the floor are not kept, and not waited for.</summary>
internal sealed record FloorRecord(StreamHeader Header, Sequence Floor) : WitnessRecord;

/// <summary>S3: a covered batch below the floor, without its body.</summary>
internal sealed record SkippedRecord(VerifiedStatement Statement) : WitnessRecord;

/// <summary>S3: nothing is kept of the stream up to this certificate's batch, which is its stored tip.</summary>
internal sealed record JumpRecord(StreamHeader Header, VerifiedCertificate Certificate) : WitnessRecord
{
    /// <summary>B4: what is stored stays, and the stream has a hole above it.</summary>
    internal bool KeepsStored { get; init; }
}

/// <summary>W11, in a checkpoint (S2): the lists of a publisher's incarnations in a topic, acked in longest ago first.</summary>
internal sealed record IncarnationsRecord(
    PublicKey Publisher, Topic Topic, Incarnation? HighestRetired, IReadOnlyList<StreamId> Live, IReadOnlyList<StreamId> Retired)
    : WitnessRecord;

/// <summary>Evidence about an offender.</summary>
internal sealed record EvidenceRecord(VerifiedEvidence Evidence) : WitnessRecord;

/// <summary>E1, E5: the newest committee with its chain. After it, the witness signs nothing in an earlier epoch.</summary>
internal sealed record ChainRecord(Committee Committee) : WitnessRecord;

/// <summary>E2, E3: a vote of this witness, or the quorum of approvals on which it confirms.</summary>
internal sealed record VotesRecord(Votes Votes) : WitnessRecord;

/// <summary>E2: what keeps this witness from voting.</summary>
/// <param name="EndedAttempt">It never votes again in this attempt or a lower one.</param>
/// <param name="ApprovedAttempt">The attempt of the approval to which the terms belong, or 0.</param>
/// <param name="Terms">The terms of that approval, if there is one.</param>
/// <param name="Followers">The newcomers that were listed as followers at that approval (E4).</param>
internal sealed record BallotRecord(uint EndedAttempt, uint ApprovedAttempt, ApprovalTerms? Terms, WitnessSet Followers) : WitnessRecord;

/// <summary>E6: the witness has taken over for this epoch.</summary>
internal sealed record TakenOverRecord(Epoch Epoch) : WitnessRecord;

/// <summary>E6: an earlier committee may have certified this batch, whose body is recorded already.</summary>
internal sealed record KeptRecord(BatchRef Batch) : WitnessRecord;

/// <summary>E6: an earlier committee may have certified this batch, of which the witness has only the original.</summary>
internal sealed record ReservedRecord(VerifiedStatement Original) : WitnessRecord;

/// <summary>E6: the witness has taken over without a stream whose records are damaged, and acks there only once it stores this tip.</summary>
internal sealed record SetAsideRecord(BatchRef Tip) : WitnessRecord;

/// <summary>Release 0.2.0 barred this incarnation and the lower ones in a take-over, so the witness acks nothing in them.</summary>
internal sealed record BarredRecord(StreamHeader Header) : WitnessRecord;

/// <summary>E7: an ack of a batch whose body is recorded already.</summary>
internal sealed record AckRecord(VerifiedStatement Statement, Sequence Base) : WitnessRecord;

/// <summary>W12: the highest release of a stream that the witness knows, and the nonce of the claim that has its grant.</summary>
internal sealed record ReleaseRecord(StreamHeader Header, Release Release, Digest? Owner) : WitnessRecord;

/// <summary>X2: the streams up to these counters are deleted, and nothing in them is acked or stored again.</summary>
internal sealed record PurgeRecord(IReadOnlyList<PurgeMark> Marks) : WitnessRecord
{
    public const int MarksMax = 16_384;
}
