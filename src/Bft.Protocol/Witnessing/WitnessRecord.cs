using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What a witness makes durable. Replayed in order, the records rebuild it exactly (W9).</summary>
public abstract record WitnessRecord;

/// <summary>A run of the process began; durable before the run's first ack.</summary>
/// <param name="Run">Which.</param>
/// <param name="Last">The last mark of it that was replayed, where a checkpoint says so; null for the run that begins, whose marks follow.</param>
public sealed record RunRecord(Run Run, Mark? Last = null) : WitnessRecord;

/// <summary>W9: the last root of a peer, by run and mark, with one ack under it.</summary>
public sealed record PeerRootRecord(AckBundle Bundle) : WitnessRecord;

/// <summary>W9: a root of mine was seen that I do not remember.</summary>
/// <param name="Before">Roots of earlier runs prove nothing more.</param>
/// <param name="Until">Never ack in an incarnation with a counter up to it: I may have, and forgotten. Unit: milliseconds since 1970.</param>
public sealed record LostMemoryRecord(Run Before, ulong Until) : WitnessRecord;

/// <summary>A batch, body and all.</summary>
/// <param name="Batch">The batch; its body's memory may be given back when the record is durable.</param>
/// <param name="AckBase">W1: the base of the ack that this record stands for; null for a covered batch that is stored without an ack (W5).</param>
public sealed record BatchRecord(VerifiedBatch Batch, Sequence? AckBase) : WitnessRecord;

/// <summary>A certificate; all slots that it covers above the one before it have their bodies recorded already (W7).</summary>
public sealed record CertificateRecord(VerifiedCertificate Certificate) : WitnessRecord;

/// <summary>W11: an incarnation is live no more, and none at or below it joins again. Stands before the first ack in the one that took its place.</summary>
public sealed record RetiredRecord(StreamHeader Header) : WitnessRecord;

/// <summary>W11: a retired stream of which nothing was certified is forgotten.</summary>
public sealed record ForgottenRecord(StreamId Stream) : WitnessRecord;

/// <summary>S3: bodies of the stream below the floor are not kept, and not waited for.</summary>
public sealed record FloorRecord(StreamHeader Header, Sequence Floor) : WitnessRecord;

/// <summary>S3: a covered batch below the floor, without its body.</summary>
public sealed record SkippedRecord(VerifiedStatement Statement) : WitnessRecord;

/// <summary>S3: nothing is kept of the stream up to this certificate's batch, which is its stored tip.</summary>
public sealed record JumpRecord(StreamHeader Header, VerifiedCertificate Certificate) : WitnessRecord;

/// <summary>W11, in a checkpoint (S2): the lists of a publisher's incarnations in a topic, acked in longest ago first.</summary>
public sealed record IncarnationsRecord(PublicKey Publisher, Topic Topic, Incarnation? HighestRetired, IReadOnlyList<StreamId> Live, IReadOnlyList<StreamId> Retired) : WitnessRecord;

/// <summary>Evidence about an offender.</summary>
public sealed record EvidenceRecord(VerifiedEvidence Evidence) : WitnessRecord;

/// <summary>E1, E5: the newest committee with its chain. After it, the witness signs nothing in an earlier epoch.</summary>
public sealed record ChainRecord(Committee Committee) : WitnessRecord;

/// <summary>E2, E3: a vote of this witness, or the quorum of approvals on which it confirms.</summary>
public sealed record VotesRecord(Votes Votes) : WitnessRecord;

/// <summary>E6: the witness has taken over for this epoch.</summary>
public sealed record TakenOverRecord(Epoch Epoch) : WitnessRecord;

/// <summary>E6: an earlier committee may have certified this batch, whose body is recorded already.</summary>
public sealed record KeptRecord(BatchRef Batch) : WitnessRecord;

/// <summary>E6: the witness acks nothing in this incarnation or a lower one.</summary>
public sealed record BarredRecord(StreamHeader Header) : WitnessRecord;

/// <summary>E7: an ack of a batch whose body is recorded already.</summary>
public sealed record AckRecord(VerifiedStatement Statement, Sequence Base) : WitnessRecord;
