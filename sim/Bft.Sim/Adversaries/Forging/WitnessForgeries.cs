using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// The forgeries of a Byzantine witness. It forges the frames that it sends anyway, and builds the rarer frames from what
/// it has overheard.
/// </summary>
internal sealed class WitnessForgeries(SimulatedCluster cluster, WitnessParty witness)
{
    private const int TickEntity = 64; // plus the witness's own

    /// <summary>Acks and tips are so frequent that forging them at the full rate would close every call at once.</summary>
    private const int FrequentFrameDivisor = 8;

    private Overheard Overheard => cluster.Overheard;

    /// <summary>Sometimes sends a forgery before, after or instead of a genuine frame.</summary>
    /// <returns>Whether it has dealt with the frame.</returns>
    public bool TrySend(Connection call, IFrame frame)
    {
        int ppm = cluster.Plan.ForgeryPpm / (frame is AcksFrame or TipFrame ? FrequentFrameDivisor : 1);
        if (ppm == 0 || frame is HeartbeatFrame || call.Other(witness).IsByzantine
            || !cluster.Simulation.Choices.Fault(ChoiceStream.Forgery, witness.Id, ppm, out Lot lot))
        {
            return false;
        }

        // Few peers are asked for a slot below their floor, so a range gives the occasion.
        IFrame model = call.Kind == ChannelKind.Fetch && frame is CertifiedFrame range && lot.Below(4) == 0
            && QuorumCertificate.TryParse(range.Certificate.Span, out QuorumCertificate? certificate)
            ? FloorOf(certificate)
            : frame;
        return Send(call, model, isGenuineSent: ReferenceEquals(model, frame), ref lot);
    }

    /// <summary>Sometimes sends a forgery that nobody asked for on one of these calls.</summary>
    public void OnTick(IEnumerable<Connection> calls)
    {
        if (cluster.Simulation.Choices.Fault(
            ChoiceStream.Forgery, TickEntity + witness.Id, cluster.Plan.ForgeryPpm, out Lot lot)
            && calls.Where(call => !call.Other(witness).IsByzantine).GroupBy(call => call.Kind).ToArray()
                is { Length: > 0 } kinds
            && lot.Of([.. lot.Of(kinds)]) is var call
            && ModelFor(call, ref lot) is { } model)
        {
            Send(call, model, isGenuineSent: model is not EvidenceFrame, ref lot);
        }
    }

    private bool Send(Connection call, IFrame model, bool isGenuineSent, ref Lot lot)
    {
        if (SignedFields.Forge(model, cluster.ForgersKeys, ref lot) is not var (forged, what))
        {
            return false;
        }

        cluster.Simulation.Choices.Record(lot.Id, $"{witness.Name} {what} to {call.Other(witness).Name}");
        cluster.Simulation.Note(TraceKind.Attack, witness.Id, what, call.Other(witness).Id);

        // With the genuine frame first, the forgery meets a verifier that remembers what it has verified.
        IFrame[] frames = !isGenuineSent ? [forged] : lot.Of<IFrame[]>([[forged], [forged, model], [model, forged]]);
        foreach (IFrame frame in frames)
        {
            cluster.Network.Send(call, witness, frame);
        }

        return true;
    }

    private IFrame? ModelFor(Connection call, ref Lot lot)
    {
        Party to = call.Other(witness);
        QuorumCertificate? certificate = Overheard.Certificate(ref lot);
        int choice = lot.Below(4);
        return call.Kind switch
        {
            ChannelKind.Exchange when choice == 0 => new RecallFrame(
                certificate is not null && lot.Below(3) == 0
                    ? OwnAck(certificate.Batch).Encode()
                    : Overheard.LastAcksOf(to.Id)),
            ChannelKind.Exchange when choice == 1 => new AcksFrame(Overheard.LastAcksOf(lot.Below(cluster.Plan.AllWitnesses))),
            ChannelKind.Exchange => new EvidenceFrame(EvidenceAgainstForgers(choice == 2, ref lot).Encode()),
            ChannelKind.Publish when to is PublisherParty publisher => AnswerFor(publisher, choice),
            _ when certificate is null => null,
            ChannelKind.Bodies or ChannelKind.Tips when choice < 2 => FloorOf(certificate),
            ChannelKind.Bodies => Overheard.FrameOf(certificate),
            _ => new TipFrame(certificate.Bytes),
        };
    }

    private IFrame? AnswerFor(PublisherParty publisher, int choice)
    {
        if (Overheard.LastOriginalOf(publisher.Id) is not { } original
            || Overheard.CertificateOf(cluster.KeyOf(publisher)) is not { } certificate)
        {
            return null;
        }

        SignedStatement[] originals = [.. Overheard.FrameOf(certificate).Statements, original];
        return choice == 0
            ? new StandingFrame(publisher.Topic, [certificate.Bytes], originals)
            : new RefusalFrame(Overheard.Parse(original)!.Reference.Slot, RefusalReason.Conflict)
            {
                Original = original,
                Acks = OwnAck(certificate.Batch).Encode(),
                Certificate = certificate.Bytes,
                Live = originals,
            };
    }

    /// <summary>Valid evidence can only be made against a party whose key the forgers hold.</summary>
    private Evidence EvidenceAgainstForgers(bool isOfWitness, ref Lot lot)
    {
        ISigner client = cluster.ForgersKeys.Held[^1];
        StreamHeader header = new(cluster.Cluster, client.PublicKey, cluster.Topics[0], new Incarnation(1, lot.Bits()));
        BatchStatement[] both = [Statement(1), Statement(2)];
        return isOfWitness
            ? new WitnessEquivocation(Ack(both[0]), Ack(both[1]))
            : new PublisherEquivocation(Sign(both[0]), Sign(both[1]));

        BatchStatement Statement(byte payload) =>
            BatchStatement.Create(header, Sequence.Zero, Ancestor.None, Branch.BodyOf(cluster, [payload], out _));

        AckWithChain Ack(BatchStatement statement) => new(OwnAck(statement.Reference), []);

        SignedStatement Sign(BatchStatement statement) => new(statement.Bytes, client.Sign(statement.Bytes.Span));
    }

    private AckBundle OwnAck(BatchRef batch) => new AckForge(witness.Signer).Sign(
        new AckRootStatement(cluster.Cluster, Epoch.Zero, witness.Index, new(1), new Mark(1), 1, default),
        new AckStatement(batch, batch.Sequence));

    private static FloorFrame FloorOf(QuorumCertificate certificate) =>
        new(new Slot(certificate.Batch.Stream, certificate.Batch.Sequence.Following), certificate.Bytes);
}
