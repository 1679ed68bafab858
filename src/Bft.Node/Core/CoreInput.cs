using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>One input of the witness core: already verified, applied on the core's thread.</summary>
internal abstract class CoreInput
{
    /// <summary>Given back when this input is dealt with, and what it brought is durable; null when nothing was taken.</summary>
    public IDisposable? Grant { get; set; }

    /// <summary>What a peer's input keeps in memory. Unit: bytes.</summary>
    public int Bytes { get; init; }

    /// <summary>When it was posted to the core, as a timestamp of the stopwatch.</summary>
    public long PostedAt { get; set; }

    /// <summary>The fetch that brought it, if it must keep its place among that fetch's other inputs.</summary>
    public FetchOrder? Fetch { get; init; }

    public abstract void Apply(WitnessRole role, WitnessEffects effects);

    /// <summary>What answers it, made now and sent when all that is appended by now is durable; null for nothing.</summary>
    public virtual Action? Answer(BatchStore store) => null;

    public void Free() => Grant?.Dispose();

    /// <summary>Charges a publisher for what answers it. Unit: bytes.</summary>
    protected void Charge(long answerBytes) => (Grant as AdmissionQueue.Admission)?.OnAnswered(answerBytes);
}

/// <summary>What a witness may do with a batch.</summary>
internal enum BatchUse
{
    /// <summary>The policy admits it, or a certificate of the present epoch covers it.</summary>
    Any,

    /// <summary>E8: it came with a certificate of an earlier epoch, which may be forged.</summary>
    IfCovered,

    /// <summary>E6: an inventory names it.</summary>
    ToKeep,
}

internal sealed class BatchInput(VerifiedBatch batch) : CoreInput
{
    public VerifiedBatch Batch { get; } = batch;

    public BatchUse Use { get; init; }

    /// <summary>P5: its certificate will probably come with a later batch.</summary>
    public bool IsCertificateLate { get; set; }

    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
        switch (Use)
        {
            case BatchUse.IfCovered:
                role.OnCoveredBatch(Batch, effects);
                break;
            case BatchUse.ToKeep:
                role.Changes.OnBatchToKeep(Batch, effects);
                break;
            default:
                role.OnBatch(Batch, effects);
                break;
        }
    }
}

/// <summary>E6: the original of a batch to keep, from a peer that cannot give its body.</summary>
internal sealed class OriginalInput(WitnessIndex peer, VerifiedStatement original) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Changes.OnOriginalToKeep(peer, original, effects);
}

internal sealed class AcksInput(VerifiedAck[] acks) : CoreInput
{
    public IReadOnlyList<VerifiedAck> Acks => acks;

    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnAcks(acks, effects);
}

internal sealed class CertificateInput(VerifiedCertificate certificate, IReadOnlyList<VerifiedStatement> statements) : CoreInput
{
    public VerifiedCertificate Certificate => certificate;

    public Slot Slot => certificate.Batch.Slot;

    /// <summary>The peer that sent it as its tip, on its exchange call.</summary>
    public WitnessIndex? TipOf { get; init; }

    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
        role.OnCertificate(certificate, statements, TipOf, effects);
        if (TipOf is { } peer)
        {
            role.Floors.OnPeerTip(peer, Slot);
        }
    }
}

/// <summary>S2: tips of a peer, in slots that are stored here.</summary>
internal sealed class PeerTipsInput(WitnessIndex peer, Slot[] tips) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => Array.ForEach(tips, tip => role.Floors.OnPeerTip(peer, tip));
}

internal sealed class PeerConnectedInput(WitnessIndex peer) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnPeerConnected(peer, effects);
}

/// <summary>A fetch ended, however it went.</summary>
internal sealed class FetchEndedInput(FetchOrder order) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnFetchEnded(order, effects);
}

internal sealed class StoredConflictInput(VerifiedStatement stored, VerifiedStatement offered) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Conflicts.OnStoredConflict(stored, offered, effects);
}

/// <summary>W10: evidence from a peer.</summary>
internal sealed class EvidenceInput(VerifiedEvidence evidence) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Conflicts.OnEvidence(evidence, effects);
}

/// <summary>W8: a peer's heartbeat.</summary>
/// <param name="peer">Whose.</param>
/// <param name="tips">Digest over its stored tips.</param>
/// <param name="offenders">Digest over the keys that it has evidence about.</param>
/// <param name="late">Acks of slots that were certified when they came: their root still counts as the peer's highest (W9).</param>
internal sealed class HeartbeatInput(WitnessIndex peer, Digest? tips, Digest? offenders, VerifiedAck[] late) : CoreInput
{
    /// <summary>The tips that the peer has shown since the last of them were passed on.</summary>
    public PeerTipsInput? Tips { get; init; }

    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
        Tips?.Apply(role, effects);
        role.OnAcks(late, effects);
        role.OnHeartbeat(peer, tips, offenders, effects);
    }
}

/// <summary>W10: all evidence that is held, for an operator; told when it is durable.</summary>
internal sealed class EvidenceListInput(TaskCompletionSource<IReadOnlyList<VerifiedEvidence>> answer) : CoreInput
{
    private IReadOnlyList<VerifiedEvidence> _evidence = [];

    public override void Apply(WitnessRole role, WitnessEffects effects) => _evidence = [.. role.Evidence];

    public override Action Answer(BatchStore store) => () => answer.TrySetResult(_evidence);
}

/// <summary>C2: a certificate for another batch in a stored slot.</summary>
internal sealed class StoredForkInput(VerifiedCertificate stored, VerifiedStatement[] statements, VerifiedCertificate other) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.Conflicts.OnStoredFork(stored, statements, other, effects);
}

/// <summary>W9: what a peer holds of mine, its question, or its answer.</summary>
internal sealed class RecallInput(WitnessIndex peer, VerifiedAck[] mine, Run? asks, Run? answers) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) => role.OnRecall(peer, mine, asks, answers, effects);
}

/// <summary>P7: what is held of a publisher's incarnations in a topic. Decides nothing, but must not reveal what is not durable.</summary>
internal sealed class InquiryInput(Topic topic, PublicKey publisher, Action<IPublishReply, int> reply) : CoreInput
{
    private OfferFields? _offer;

    /// <summary>W12: the call, if it wants an offer.</summary>
    public StreamUsers.Call? OfferTo { get; init; }

    /// <summary>Others learn nothing about the topic, not even that it was purged.</summary>
    public bool MayPublish { get; init; }

    public ulong ClosedUpTo { get; init; }

    public override void Apply(WitnessRole role, WitnessEffects effects) =>
        _offer = OfferTo is null ? null : ClaimInput.OfferOf(role, OfferTo, topic);

    public override Action Answer(BatchStore store)
    {
        StandingFrame standing = Standing.Of(store, topic, publisher, OfferTo?.UsedByOthers(topic)) with { Offer = _offer };
        int bytes = FrameBytes.Of(standing);
        Charge(bytes);
        PurgeFrame? purge = MayPublish ? StoredFrames.Purge(store, topic, ClosedUpTo) : null;
        return () =>
        {
            if (purge is not null)
            {
                reply(purge, purge.Bytes);
            }

            reply(standing, bytes);
        };
    }
}

/// <summary>P7: a publisher that lost its journal asks for bodies of its own batches, certified or not.</summary>
internal sealed class OwnBodiesInput(FetchFrame fetch, PublicKey publisher, int bytesMax, Action<IPublishReply, int> reply) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
    }

    public override Action? Answer(BatchStore store)
    {
        RecordedBody[] bodies = store.TryFind(fetch.Stream, out StreamLog? log) && log.Header.Publisher == publisher ? [.. log.RecordedBodies(fetch.From, fetch.To, bytesMax)] : [];
        Charge(bodies.Sum(body => (long)body.Length));
        return bodies.Length == 0 ? null : () =>
        {
            foreach (RecordedBody body in bodies)
            {
                byte[] bytes = new byte[body.Length];
                if (log!.TryRead(body, bytes))
                {
                    reply(new BodyFrame(new Slot(fetch.Stream, body.Sequence), bytes), bytes.Length);
                }
            }
        };
    }
}
