using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Bft.Wire.Services;

namespace Bft.Node;

/// <summary>
/// Validates what a peer sends on the exchange call: acks (W7), tips (W8), evidence (W10) and the start-up rollback
/// check (W9). Each call has its own validator, which caches the roots that it has verified.
/// </summary>
/// <param name="committee">Of this cluster.</param>
/// <param name="self">This witness.</param>
/// <param name="peer">The one that tells.</param>
/// <param name="store">Says what is known already.</param>
/// <param name="signatures">Checks them, and counts them for what this peer may cost.</param>
internal sealed class ExchangeValidator(Committee committee, WitnessIndex self, WitnessIndex peer, BatchStore store, CountedSignatures signatures)
{
    private const long PageCost = 1000; // microseconds of the core's time
    private const long StatementsCost = 1000; // microseconds for reading a full answer
    private const int AckBytes = 4; // in memory, for each byte on the wire
    private const int TipsMax = 256;
    private const int TipBytes = 40;

    private readonly AckVerifier _acks = new(committee, signatures, NodeLimits.Default.RememberedRootsMax);
    private readonly EvidenceVerifier _evidence = new(committee, signatures);
    private readonly RangeVerifier _ranges = new(
        new AckVerifier(committee, signatures, NodeLimits.Default.RememberedRootsMax), new BatchVerifier(committee.Cluster, committee.Limits, signatures));

    private readonly List<Slot> _tips = []; // bound: TipsMax
    private AckBundle? _late;
    private long _answerCost;

    /// <summary>Whether this witness's cluster.yaml lists a key under clients.</summary>
    public required Predicate<PublicKey> IsClient { get; init; }

    /// <summary>The standing of the key with which the peer called.</summary>
    public WitnessStanding Standing { get; init; }

    /// <summary>Sends the peer an answer, on this witness's own call to it.</summary>
    public Action<CommitteeMessage> Reply { get; init; } = _ => { };

    /// <summary>What the frame taken last cost; see <see cref="Allowance"/>.</summary>
    public long Cost { get; private set; }

    public ValidatedFrame Take(IExchangeRequest frame)
    {
        RejectReason reason = RejectReason.None;
        CoreInput? input = frame switch
        {
            AcksFrame acks => OnAcks(acks, out reason),
            TipFrame tip => OnTip(tip, out reason),
            HeartbeatFrame sync when sync.Question > 0 || sync.Answer > 0 =>
                Standing == WitnessStanding.Leaver ? null : new DirectorySyncInput(peer, sync) { Bytes = 2 * sync.Directory.Length },
            HeartbeatFrame heartbeat => OnHeartbeat(heartbeat, out reason),
            RecallFrame recall => OnRecall(recall, out reason),
            CommitteeFrame message => OnCommitteeMessage(message, out reason),
            EvidenceFrame proof => OnEvidence(proof, out reason),
            PurgeFrame purge when Standing != WitnessStanding.Follower =>
                new PeerPurgeInput(peer, purge) { Bytes = AckBytes * purge.Bytes },
            MalformedFrame malformed => Refuse(malformed.Reason, out reason),
            _ => null,
        };

        // A quorum's signatures over what is not stored here: nobody can make up many of these, and whoever catches up wants them all.
        long verified = signatures.Take();
        Cost = Allowance.CostOf(frame) + (input is InventoryRequestInput or ReadinessQuestionInput ? PageCost : 0)
            + (input is CertificateInput ? 0 : verified * Allowance.Signature);
        (Cost, _answerCost) = (Cost + _answerCost, 0);
        return reason != RejectReason.None
            ? ValidatedFrame.Faulty($"A message fails verification: {RejectSentence.Of(reason)}.", input as VotesInput)
            : input is not null ? ValidatedFrame.Of(input)
            : default;
    }

    private static CoreInput? Refuse(RejectReason given, out RejectReason reason)
    {
        reason = given;
        return null;
    }

    private CoreInput? OnCommitteeMessage(CommitteeFrame frame, out RejectReason reason)
    {
        reason = frame.TryParse(committee.Cluster, out CommitteeMessage? message) ? RejectReason.None : RejectReason.Malformed;
        int bytes = AckBytes * (frame.Message.Length + frame.Extension.Length);
        switch (message, Standing)
        {
            case (VotesMessage votes, WitnessStanding.Member):
                return OnVotes(votes, bytes, out reason);
            case (ReadinessQuestion question, WitnessStanding.Member):
                return new ReadinessQuestionInput(peer, question) { Bytes = bytes };
            case (ReadinessAnswer answer, not WitnessStanding.Leaver):
                return new ReadinessAnswerInput(peer, answer, answer.Possession.ProvesPossession(peer, signatures)) { Bytes = bytes };
            case (BatchAnswer { Batches: [] } empty, WitnessStanding.Follower):
                return new BatchAnswerInput(peer, empty) { Bytes = bytes };
            case (InventoryRequest request, WitnessStanding.Member):
                return new InventoryRequestInput(request, Reply);
            case (InventoryPage page, not WitnessStanding.Follower):
                return new InventoryPageInput(peer, page) { Bytes = bytes };
            case (BatchQuestion question, not WitnessStanding.Leaver):
                _answerCost = StatementsAnswer.AskedBy(question) is null ? 0 : StatementsCost;
                Reply(StoredBatches.Answer(store, question, _ => true));
                return null;
            case (StatementsAnswer statements, not WitnessStanding.Follower):
                return new StatementsInput(peer, statements) { Bytes = bytes };
            case (BatchAnswer answer, not WitnessStanding.Follower):
                return new BatchAnswerInput(peer, answer) { Bytes = bytes };
            default:
                return null;
        }
    }

    /// <summary>E2: the genuine votes count, even though a forged one among them ends the call.</summary>
    private VotesInput OnVotes(VotesMessage message, int bytes, out RejectReason reason)
    {
        reason = RejectReason.None;
        List<VerifiedVotes> all = [];
        foreach (Votes votes in message.Votes)
        {
            if (votes.KeepValid(committee, signatures, out RejectReason flaw) is { } verified)
            {
                all.Add(verified);
            }

            reason = reason == RejectReason.None ? flaw : reason;
        }

        return new VotesInput(peer, all, message.Voter) { Bytes = bytes };
    }

    private AcksInput? OnAcks(AcksFrame frame, out RejectReason reason)
    {
        reason = RejectReason.Malformed;
        if (!AckBundle.TryParse(committee.Cluster, frame.Bundle.Span, out AckBundle? bundle))
        {
            return null;
        }

#if PLANTED
        if (Planted.Is("late-ack-drops-bundle") && bundle.Root.Witness != self && store.IsCertified(bundle.Leaves[0].Statement.Batch))
        {
            reason = RejectReason.None;
            return null;
        }
#endif

        // Acks of slots that are certified already change nothing: the slower half of a committee costs no signature.
        // Not my own: they may show that I forgot (W9).
        if (bundle.Root.Witness != self && bundle.Leaves.All(leaf => store.IsCertified(leaf.Statement.Batch)))
        {
            _late = _late is { } late && late.Root.Mark > bundle.Root.Mark ? late : bundle;
            reason = RejectReason.None;
            return null;
        }

        return _acks.TryVerify(bundle, out VerifiedAck[]? acks, out reason) ? new AcksInput(acks) { Bytes = AckBytes * frame.Bundle.Length } : null;
    }

    private RecallInput? OnRecall(RecallFrame frame, out RejectReason reason)
    {
        reason = RejectReason.None;
        if (frame.Bundle.IsEmpty)
        {
            return new RecallInput(peer, [], frame.Asks, frame.Answers);
        }

        reason = RejectReason.Malformed;
        if (!AckBundle.TryParse(committee.Cluster, frame.Bundle.Span, out AckBundle? bundle))
        {
            return null;
        }

        if (bundle.Root.Witness != self)
        {
            reason = RejectReason.OtherParty;
            return null;
        }

        return _acks.TryVerify(bundle, out VerifiedAck[]? mine, out reason)
            ? new RecallInput(peer, mine, frame.Asks, frame.Answers) { Bytes = AckBytes * frame.Bundle.Length }
            : null;
    }

    /// <summary>W9: the root of what was late is looked at once in a while; else a witness that is always late would leave none.</summary>
    private HeartbeatInput? OnHeartbeat(HeartbeatFrame frame, out RejectReason reason)
    {
        reason = RejectReason.None;
        VerifiedAck[]? late = [];
        if (_late is { } bundle && !_acks.TryVerify(bundle with { Leaves = [bundle.Leaves[0]] }, out late, out reason))
        {
            return null;
        }

        _late = null;
        PeerTipsInput? tips = TakeTips();
        return new HeartbeatInput(peer, frame.TipsDigest, frame.OffendersDigest, late ?? [])
        {
            Tips = tips,
            Bytes = tips?.Bytes ?? 0,
        };
    }

    /// <summary>S2: only retention needs a tip that is stored here, so such tips reach the core in groups, at the latest with a heartbeat.</summary>
    private PeerTipsInput? Collect(Slot tip)
    {
        _tips.Add(tip);
        return _tips.Count < TipsMax ? null : TakeTips();
    }

    private PeerTipsInput? TakeTips()
    {
        PeerTipsInput? input = _tips.Count == 0 ? null : new(peer, [.. _tips]) { Bytes = TipBytes * _tips.Count };
        _tips.Clear();
        return input;
    }

    private CoreInput? OnTip(TipFrame frame, out RejectReason reason)
    {
        reason = RejectReason.Malformed;
        if (!QuorumCertificate.TryParse(frame.Certificate.Span, out QuorumCertificate? certificate))
        {
            return null;
        }

        if (store.IsStored(certificate.Batch.Slot))
        {
            return StoredForks.Find(store, _ranges, certificate, out reason) ?? (CoreInput?)Collect(certificate.Batch.Slot);
        }

        return _acks.TryVerify(certificate, out VerifiedCertificate? verified, out reason)
            ? new CertificateInput(verified, []) { Bytes = AckBytes * frame.Certificate.Length, TipOf = peer }
            : null;
    }

    /// <summary>
    /// W10: anybody can make a new key and prove it faulty, and evidence is kept for ever. So evidence against a
    /// publisher counts only if its key or its stream is known here. It is no fault, as lists of clients may differ.
    /// </summary>
    private EvidenceInput? OnEvidence(EvidenceFrame frame, out RejectReason reason) =>
        _evidence.TryVerify(frame.Proof.Span, out VerifiedEvidence? verified, out reason)
        && (verified.Witness is not null || IsClient(verified.Offender) || store.TryFind(verified.Slot.Stream, out _))
            ? new EvidenceInput(verified) { Bytes = frame.Proof.Length }
            : null;
}
