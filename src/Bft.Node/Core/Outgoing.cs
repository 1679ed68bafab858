using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>What the core decided, as frames.</summary>
internal static class Outgoing
{
    public static void Perform(WitnessEffects effects, IWitnessOutputs outputs, PublisherTips publisherTips, PendingWriteBacks writeBacks, BatchStore store)
    {
        foreach (PeerRecall recall in effects.Recalls)
        {
            byte[] bytes = recall.Bundle?.Encode() ?? [];
            outputs.ToPeer(recall.Peer, new RecallFrame(bytes, recall.Asks, recall.Answers), bytes.Length);
        }

        // Publishers first: they wait.
        foreach (PublisherAcks acks in effects.PublisherAcks)
        {
            byte[] bytes = acks.Bundle.Encode();
            outputs.ToPublisher(acks.Stream.Publisher, acks.Bundle.Leaves[0].Statement.Batch.Slot, new AcksFrame(bytes), bytes.Length);
        }

        foreach (AckBundle bundle in effects.PeerAcks)
        {
            Tell(null, bundle, outputs);
        }

        foreach ((WitnessIndex? peer, AckBundle bundle) in effects.PeerResends)
        {
            Tell(peer, bundle, outputs);
        }

        foreach (PublisherRefusal refusal in effects.Refusals)
        {
            if (StoredFrames.Purge(store, refusal.Stream.Topic) is { } purge
                && refusal.Stream.Incarnation.Counter <= purge.Counter)
            {
                outputs.ToPublisher(refusal.Stream.Publisher, refusal.Refusal.Slot, purge, purge.Bytes);
            }

            Refusal whole = refusal.Refusal with
            {
                Text = refusal.Refusal.Limit.Describe() ?? RefusalSentence.Of(refusal.Refusal.Reason),
                Live = [.. Originals(refusal.LiveTips, store), .. refusal.Refusal.Live],
            };
            outputs.ToPublisher(refusal.Stream.Publisher, whole.Slot, RefusalFrame.From(whole), FrameBytes.Of(whole));
        }

        foreach (StoredTip tip in effects.StoredTips)
        {
            outputs.TopicRose(tip.Header.Topic);
            TipFrame frame = new(tip.Certificate.Certificate.Bytes);
            publisherTips.OnTip(tip, frame);
            writeBacks.OnTip(tip.Certificate.Batch, frame);
        }

        foreach (PeerTip tip in effects.PeerTips)
        {
            // One that cannot be read is repaired, and told again while the peers' digests differ.
            if (store.TryFind(tip.Tip.Stream, out StreamLog? log) && log.TryReadTip(out VerifiedCertificate? certificate))
            {
                outputs.TipToPeer(tip.Peer, tip.Tip.Stream, new TipFrame(certificate.Certificate.Bytes));
            }
        }

        foreach ((WitnessIndex? peer, CommitteeMessage message) in effects.CommitteeMessages)
        {
            CommitteeFrame frame = CommitteeFrame.From(message);
            outputs.ToPeer(peer, frame, FrameBytes.Of(frame));
        }

        foreach ((WitnessIndex? peer, PurgeMark mark) in effects.PeerPurges)
        {
            PurgeFrame frame = new(mark.Topic, mark.Counter);
            outputs.ToPeer(peer, frame, frame.Bytes);
        }

        foreach (StoredSlotOffer offer in effects.Offers)
        {
            outputs.Answer(offer);
        }

        foreach (FetchOrder order in effects.Abandoned)
        {
            outputs.Abandon(order);
        }

        foreach (FetchOrder order in effects.Fetches)
        {
            outputs.Fetch(order);

            // R5: the publisher may be gone and no peer have it: then whoever handed the certificate over is the only source.
            writeBacks.Ask(order.Stream, order.From);
        }

        if (effects.PeerHeartbeat is { } heartbeat)
        {
            outputs.ToPeer(null, new HeartbeatFrame(heartbeat.Tips, heartbeat.Offenders) { Question = 0 }, 2 * Digest.Length);
        }

        foreach ((WitnessIndex peer, VerifiedEvidence evidence) in effects.PeerEvidence)
        {
            byte[] bytes = evidence.Evidence.Encode();
            outputs.ToPeer(peer, new EvidenceFrame(bytes), bytes.Length);
        }

        foreach (VerifiedEvidence evidence in effects.Evidence)
        {
            outputs.Log.EvidenceRecorded(evidence);
            byte[] bytes = evidence.Evidence.Encode();
            outputs.ToPeer(null, new EvidenceFrame(bytes), bytes.Length);
        }
    }

    /// <param name="peer">Null for all.</param>
    /// <param name="acks">Signed here, and so durable.</param>
    /// <param name="outputs">Where they leave.</param>
    public static void Tell(WitnessIndex? peer, AckBundle acks, IWitnessOutputs outputs)
    {
        byte[] bytes = acks.Encode();
        outputs.ToPeer(peer, new AcksFrame(bytes), bytes.Length);
    }

    private static IEnumerable<SignedStatement> Originals(IEnumerable<BatchRef> tips, BatchStore store) =>
        tips.Select(tip => store.TryFind(tip.Stream, out StreamLog? log) ? log.TipStatement() : null).OfType<SignedStatement>();
}
