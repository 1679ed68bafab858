using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// A Byzantine witness puts worthless items before, between and after the good ones of a frame, or sends the frame amid
/// a flood. The counts reach and pass each limit. The good items stay intact, so they must still count.
/// </summary>
internal sealed class Mixtures(SimulatedCluster cluster, WitnessParty witness)
{
    private const int RememberedMax = 16;
    private const int RefusalOriginalsMax = 256;

    private readonly List<AckStatement> _earlierAcks = [];

    // Large floods are costly to simulate, so a witness makes each only so often.
    private int _ackFloodsLeft = 3;
    private int _tipFloodsLeft = 1;

    /// <returns>True if it has sent something in place of the frame.</returns>
    public bool TrySend(Connection call, IFrame frame)
    {
        // Few of these frames are sent, so more of them are mixed.
        int ppm = cluster.Plan.MixturePpm * (frame is StandingFrame or FetchFrame ? 4 : 1);
        if (ppm == 0 || !cluster.Simulation.Choices.Fault(ChoiceStream.Mixture, witness.Id, ppm, out Lot lot)
            || Mix(call, frame, ref lot) is not { } frames)
        {
            return false;
        }

        cluster.Simulation.Choices.Record(lot.Id, $"{witness.Name} mixes in worthless items for {call.Other(witness).Name}");
        cluster.Simulation.Note(TraceKind.Attack, witness.Id, "mixes in worthless items", call.Other(witness).Id);
        frames.ForEach(mixed => cluster.Network.Send(call, witness, mixed));
        return true;
    }

    private static void Insert<T>(List<T> items, T item, ref Lot lot) => items.Insert(lot.Below(items.Count + 1), item);

    private static Digest AnyDigest(ref Lot lot) => Sha256.Hash(BitConverter.GetBytes(lot.Bits()));

    private static List<IFrame> Repeated(IFrame frame, ref Lot lot) => [.. Enumerable.Repeat(frame, 2 + lot.Below(3))];

    /// <summary>A certificate that is well formed, and whose acks are for another batch.</summary>
    private static ReadOnlyMemory<byte> Moved(QuorumCertificate certificate, BatchRef batch) =>
        new QuorumCertificate(batch, certificate.Epoch, certificate.Entries).Bytes;

    private List<IFrame>? Mix(Connection call, IFrame frame, ref Lot lot) => (frame, call.Other(witness)) switch
    {
        (AcksFrame acks, var to) when AckBundle.TryParse(cluster.Cluster, acks.Bundle.Span, out AckBundle? bundle) =>
            to is PublisherParty publisher && lot.Below(3) == 0
                ? [Refusal(publisher, bundle.Leaves[0].Statement.Batch.Slot, ref lot), frame]
                : [Acks(bundle, ref lot)],
        (StandingFrame standing, PublisherParty publisher) =>
            [Refusal(publisher, new Slot(new StreamId(AnyDigest(ref lot)), Sequence.Zero), ref lot), Standing(standing, ref lot)],
        (TipFrame tip, var to) when QuorumCertificate.TryParse(tip.Certificate.Span, out QuorumCertificate? certificate) =>
            to is WitnessParty peer ? HandOver(peer, certificate, ref lot) : Tips(to, certificate, ref lot),
        (CertifiedFrame range, not PublisherParty) => Overlapping(range) is { } longer ? [longer] : null,
        (HeartbeatFrame { TipsDigest: not null } heartbeat, WitnessParty) when lot.Below(8) == 0 =>
            Repeated(heartbeat with { TipsDigest = AnyDigest(ref lot) }, ref lot),
        (RecallFrame { Asks: not null } or FetchFrame, _) when call.Kind != ChannelKind.Fetch => Repeated(frame, ref lot),
        _ => null,
    };

    /// <summary>Signs the acks again, among acks of unknown streams, of slots far ahead, of old slots and of other streams.</summary>
    private AcksFrame Acks(AckBundle bundle, ref Lot lot)
    {
        AckStatement[] good = [.. bundle.Leaves.Select(leaf => leaf.Statement)];
        List<AckStatement> claims = [];
        foreach (AckStatement claim in good)
        {
            Insert(claims, claim, ref lot);
        }

        bool isFlood = lot.Below(6) == 0 && _ackFloodsLeft-- > 0;
        for (int left = isFlood ? RunPlan.UnknownAcksMax - 1 + lot.Below(8) : 1 + lot.Below(3); left > 0; left--)
        {
            BatchRef near = lot.Of(good).Batch;
            Sequence ahead = new(near.Sequence.Value + (ulong)((2 * cluster.Plan.WindowSlots) + lot.Below(2)));
            Insert(claims, (isFlood ? 0 : lot.Below(5)) switch
            {
                0 => new AckStatement(new BatchRef(new StreamId(AnyDigest(ref lot)), Sequence.Zero, near.Digest), Sequence.Zero),
                1 => new AckStatement(near with { Sequence = ahead }, ahead),
                2 => new AckStatement(near with { Digest = AnyDigest(ref lot) }, near.Sequence),
                3 when _earlierAcks.Count > 0 => lot.Of(_earlierAcks),
                _ => lot.Of(good),
            }, ref lot);
        }

        _earlierAcks.AddRange(good);
        _earlierAcks.RemoveRange(0, Math.Max(0, _earlierAcks.Count - RememberedMax));
        ISigner signer = cluster.Schedule.SignerOf(witness.Index.Value, witness.Known.Epoch.Value);
        return new AcksFrame(new AckForge(signer).Sign(bundle.Root, [.. claims]).Encode());
    }

    /// <summary>Adds originals that are damaged or another publisher's, and certificates that are invalid or another stream's.</summary>
    private StandingFrame Standing(StandingFrame standing, ref Lot lot)
    {
        List<SignedStatement> originals = [.. standing.Originals];
        List<ReadOnlyMemory<byte>> certificates = [.. standing.Certificates];
        StreamLog[] stored = [.. witness.Store.Streams.Where(log => log.Tip is not null)];
        for (int left = lot.Of([1, 2, 15, 16, 40]); left > 0; left--)
        {
            if (stored.Length > 0 && lot.Below(2) == 0 && lot.Of(stored).TipStatement() is { } any)
            {
                Insert(originals, any, ref lot);
            }
            else if (standing.Originals.Count > 0)
            {
                Insert(originals, Worthless(lot.Of(standing.Originals), ref lot), ref lot);
            }
        }

        if (stored.Length > 0 && lot.Of(stored).TryReadTip(out VerifiedCertificate? tip))
        {
            Insert(certificates, tip.Certificate.Bytes, ref lot);
            Insert(certificates, Moved(tip.Certificate, tip.Batch with { Digest = AnyDigest(ref lot) }), ref lot);
        }

        return standing with { Originals = originals, Certificates = certificates };
    }

    /// <summary>A damaged copy of an original, or a valid batch that this witness signed as the publisher.</summary>
    private SignedStatement Worthless(SignedStatement genuine, ref Lot lot)
    {
        if (lot.Below(2) == 0)
        {
            return genuine with { Bytes = SmallLies.Flipped(genuine.Bytes, ref lot) };
        }

        StreamHeader header = new(cluster.Cluster, witness.Key, lot.Of(cluster.Topics), new Incarnation(1, lot.Bits()));
        return SignedStatement.From(new Branch(header, Sides.Both).Extend(cluster, witness, [1]).Statement);
    }

    /// <summary>A refusal whose reason is unproven, with such a mixture of originals and perhaps a good certificate.</summary>
    private RefusalFrame Refusal(PublisherParty publisher, Slot slot, ref Lot lot)
    {
        StandingFrame mixed = Standing(Node.Standing.Of(witness.Store, publisher.Topic, publisher.Key), ref lot);
        SignedStatement? shown = mixed.Originals.Count > 0 ? lot.Of(mixed.Originals) : null;
        return new RefusalFrame(slot, RefusalReason.Conflict)
        {
            Live = [.. mixed.Originals.Take(RefusalOriginalsMax)],
            Original = shown is null ? null : shown with { Signature = witness.Signer.Sign(shown.Bytes.Span) },
            Certificate = mixed.Certificates.Count > 0 ? lot.Of(mixed.Certificates) : default,
        };
    }

    /// <summary>Sends a client a good tip among tips of streams that do not exist.</summary>
    private List<IFrame>? Tips(Party to, QuorumCertificate certificate, ref Lot lot)
    {
        int count = to is PublisherParty ? lot.Of([1, 2, 7, 9])
            : to is ReceiverParty && lot.Below(2) == 0 && _tipFloodsLeft-- > 0 ? lot.Of([100, 100, 100, 200, 1_030])
            : 0;
        List<IFrame> frames = [];
        for (int i = 0; i < count; i++)
        {
            frames.Add(new TipFrame(Moved(certificate, certificate.Batch with { Stream = new StreamId(AnyDigest(ref lot)) })));
        }

        Insert(frames, new TipFrame(certificate.Bytes), ref lot);
        return count > 0 ? frames : null;
    }

    /// <summary>
    /// In place of a tip that a peer lacks, a hostile client hands over the whole range. Its lower slots may be stored
    /// there already, and one of the publisher's signatures may be damaged.
    /// </summary>
    private List<IFrame>? HandOver(WitnessParty peer, QuorumCertificate tip, ref Lot lot)
    {
        if (cluster.StoredTip(peer.Id, tip.Batch.Stream)?.Sequence >= tip.Batch.Sequence
            || cluster.All.OfType<HostileClient>().LastOrDefault(client => client.IsUp && client is not Trespasser) is not { } client
            || Overlapping(new CertifiedFrame(tip.Bytes, [])) is not { } range)
        {
            return null;
        }

        SignedStatement[] statements = [.. range.Statements];
        if (lot.Below(3) == 0)
        {
            ref SignedStatement damaged = ref statements[lot.Below(statements.Length)];
            damaged = damaged with { Signature = witness.Signer.Sign(damaged.Bytes.Span) };
        }

        client.Ask(peer.Index.Value, ChannelKind.Publish, range with { Statements = statements });
        return [];
    }

    /// <summary>Extends a range down to its certificate's base, over slots that the caller has already.</summary>
    private CertifiedFrame? Overlapping(CertifiedFrame range)
    {
        if (!QuorumCertificate.TryParse(range.Certificate.Span, out QuorumCertificate? certificate)
            || !witness.Store.TryFind(certificate.Batch.Stream, out StreamLog? log) || certificate.Batch.Sequence >= log.End)
        {
            return null;
        }

        List<SignedStatement> statements = [];
        for (Sequence slot = certificate.Base > log.FirstKept ? certificate.Base : log.FirstKept; slot <= certificate.Batch.Sequence; slot = slot.Following)
        {
            statements.Add(log.ReadStatement(slot));
        }

        return statements.Count > range.Statements.Count ? range with { Statements = statements } : null;
    }
}
