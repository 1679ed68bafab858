using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>Acks in one stream, for its publisher.</summary>
internal sealed record PublisherAcks(StreamHeader Stream, AckBundle Bundle);

/// <summary>A refusal for the publisher that signed the batch.</summary>
/// <param name="Stream">The batch's.</param>
/// <param name="Refusal">What the publisher is told.</param>
internal sealed record PublisherRefusal(StreamHeader Stream, Refusal Refusal)
{
    /// <summary>W11: stored tips of live incarnations, whose originals the host reads and shows too, before the others. <value>Default: none.</value></summary>
    public IReadOnlyList<BatchRef> LiveTips { get; init; } = [];
}

/// <summary>The stored tip of a stream rose: bodies and certificates up to it are durable here.</summary>
/// <param name="Header">The stream.</param>
/// <param name="From">The lowest slot that is new.</param>
/// <param name="Certificate">The new tip's.</param>
internal sealed record StoredTip(StreamHeader Header, Sequence From, VerifiedCertificate Certificate);

/// <summary>A publisher sent a batch for a slot at or below the stored tip. The host reads that slot's statement and certificate and either answers with them (W2) or, when the digests differ, calls <c>OnStoredConflict</c> (W3).</summary>
internal sealed record StoredSlotOffer(VerifiedStatement Offered);

/// <summary>Ask a peer for the certified batches of a stream from a slot on; or (W6) for one batch that it acked, certified or not.</summary>
/// <param name="Stream">Which stream.</param>
/// <param name="From">The first slot.</param>
/// <param name="Peer">Whom to ask.</param>
/// <param name="Batch">The digest of the one batch wanted; null for all that is certified.</param>
/// <param name="Id">Tells it from others of this run.</param>
internal sealed record FetchOrder(StreamId Stream, Sequence From, WitnessIndex Peer, Digest? Batch = null, int Id = 0)
{
    /// <summary>No further than this. What is certified while the fetch runs mostly comes by itself, and would come twice.</summary>
    public Sequence To { get; init; } = new(Sequence.MaxValue);

    /// <summary>S3: bodies below it are not wanted: an order from a lower slot is one for certificates and statements alone.</summary>
    public Sequence BodiesFrom { get; init; }

    /// <summary>S3: certificates and statements alone.</summary>
    public bool IsWithoutBodies => From < BodiesFrom;

    /// <summary>E6: the batch is fetched to be kept, whatever the topic's policy says.</summary>
    public bool IsToKeep { get; init; }

    /// <summary>E6: a peer that cannot give the body of the batch to keep may answer with the original alone.</summary>
    internal bool IsBodyOptional { get; init; }
}

/// <summary>A stored tip for one peer, or (null) for all; the host reads its certificate.</summary>
internal sealed record PeerTip(WitnessIndex? Peer, BatchRef Tip);

/// <summary>C2: a certificate leads down to another batch than the one in the slot of the stored tip. The host reads the tip's certificate and calls <c>OnTipFork</c>.</summary>
/// <param name="Tip">The stored tip.</param>
/// <param name="Other">The certificate.</param>
/// <param name="Chain">Its statements, from its own down to the one above the tip's slot.</param>
internal sealed record TipFork(BatchRef Tip, VerifiedCertificate Other, IReadOnlyList<VerifiedStatement> Chain);

/// <summary>W9: for a peer, what I hold of it.</summary>
/// <param name="Peer">Whom it is for and about.</param>
/// <param name="Bundle">Its last root that I verified; null when there is none.</param>
/// <param name="Asks">My run, while I ask for the like.</param>
/// <param name="Answers">The peer's run in which it asked.</param>
internal sealed record PeerRecall(WitnessIndex Peer, AckBundle? Bundle, Run? Asks, Run? Answers);

/// <summary>W8: digests over all stored tips, and over the keys that there is evidence about.</summary>
internal sealed record PeerHeartbeat(Digest Tips, Digest Offenders);

/// <summary>What inputs made a witness decide. The host owns it, performs it and clears it.</summary>
/// <remarks>
/// Contract: append <see cref="Records"/> to the journal in order, before anything else here is performed; seal them as one group commit,
/// tell the role (<c>OnSealed</c>), flush, tell it again (<c>OnDurable</c>). Acks, refusals that reveal an ack, and stored tips come out only after the
/// <c>OnDurable</c> of their records: what is in those lists may leave at once. A witness that forgot an ack it had sent would be Byzantine.
/// </remarks>
internal sealed class WitnessEffects
{
    /// <summary>To be made durable, in order.</summary>
    public List<WitnessRecord> Records { get; } = [];

    /// <summary>W7: for every connected peer.</summary>
    public List<AckBundle> PeerAcks { get; } = [];

    /// <summary>W9: the first thing that a peer is told.</summary>
    public List<PeerRecall> Recalls { get; } = [];

    /// <summary>W9: memory turned out to be lost, just now. Say so loudly.</summary>
    public LostMemoryRecord? LostMemory { get; set; }

    /// <summary>W8: again, for one peer that has just connected, or (null) for all.</summary>
    public List<(WitnessIndex? Peer, AckBundle Bundle)> PeerResends { get; } = [];

    /// <summary>W8: for all peers.</summary>
    public PeerHeartbeat? PeerHeartbeat { get; set; }

    /// <summary>W8: evidence again, for one peer that lacks some.</summary>
    public List<(WitnessIndex Peer, VerifiedEvidence Evidence)> PeerEvidence { get; } = [];

    public List<PublisherAcks> PublisherAcks { get; } = [];

    public List<PublisherRefusal> Refusals { get; } = [];

    /// <summary>In the order in which subscribers may see them.</summary>
    public List<StoredTip> StoredTips { get; } = [];

    public List<StoredSlotOffer> Offers { get; } = [];

    public List<FetchOrder> Fetches { get; } = [];

    /// <summary>W8: fetches that bring too little; another peer is asked.</summary>
    public List<FetchOrder> Abandoned { get; } = [];

    /// <summary>W8: tips for peers; a null peer means all that are connected.</summary>
    public List<PeerTip> PeerTips { get; } = [];

    /// <summary>C2: forks to be looked at with what is stored.</summary>
    public List<TipFork> TipForks { get; } = [];

    /// <summary>New evidence, each offender once in a stream.</summary>
    public List<VerifiedEvidence> Evidence { get; } = [];

    /// <summary>Votes, requests for inventories and questions about batches, for one peer or (null) for all members.</summary>
    public List<(WitnessIndex? Peer, CommitteeMessage Message)> CommitteeMessages { get; } = [];

    /// <summary>E1: the witness has just moved to this committee. The host must end all calls, and open them again.</summary>
    public Committee? NewCommittee { get; set; }

    public List<IgnoreReason> Ignored { get; } = [];

    /// <summary>X3: purges for one peer, or (null) for all.</summary>
    internal List<(WitnessIndex? Peer, PurgeMark Mark)> PeerPurges { get; } = [];

    /// <summary>X2, X4: streams that the witness no longer has or waits for.</summary>
    internal List<StreamId> Dropped { get; } = [];

    public void Clear()
    {
        Records.Clear();
        PeerPurges.Clear();
        Dropped.Clear();
        Recalls.Clear();
        LostMemory = null;
        PeerAcks.Clear();
        PeerResends.Clear();
        PeerHeartbeat = null;
        PeerEvidence.Clear();
        PublisherAcks.Clear();
        Refusals.Clear();
        StoredTips.Clear();
        Offers.Clear();
        Fetches.Clear();
        Abandoned.Clear();
        PeerTips.Clear();
        TipForks.Clear();
        Evidence.Clear();
        Ignored.Clear();
        CommitteeMessages.Clear();
        NewCommittee = null;
    }
}
