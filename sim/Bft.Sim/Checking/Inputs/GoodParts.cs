using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>Each good item of a message counts at once, whatever worthless items stand before or after it.</summary>
internal sealed partial class GoodParts : InputChecker
{
    public override string Name => "good-parts";

    public override void OnCrashed(int party)
    {
        _witnesses.Remove(party);
        _publishers.Remove(party);
    }

    public override void OnAdopted(int party, Committee committee) => OnCrashed(party);

    protected override void Examine(in Input input)
    {
        switch (input.Party)
        {
            case WitnessParty witness:
                Examine(witness, input);
                break;
            case PublisherParty { Driver.IsEnded: false } publisher:
                Examine(publisher, input);
                break;
            case ReceiverParty receiver when input is { Frame: CertifiedFrame range, Call.Kind: ChannelKind.Bodies }:
                OnRange(receiver, input, range);
                break;
            default:
                break;
        }
    }

    /// <summary>S1: the new statements of a range count, although it begins with some that the receiver has.</summary>
    private void OnRange(ReceiverParty receiver, Input input, CertifiedFrame frame)
    {
        // In a later epoch, a range may wait behind one that is not confirmed yet (E9).
        if (Facts.EpochOf(receiver.Id) == 0 && ValidCertificate(receiver, frame.Certificate) is { } certificate
            && ChainOf(certificate, frame.Statements) is [var lowest, ..] && lowest.Topic == receiver.Topic
            && receiver.Driver.Role?.Find(certificate.Batch.Stream) is { } stream
            && lowest.Batch.Sequence <= stream.End && stream.End.Value - stream.Next.Value < (ulong)Facts.Plan.WindowSlots)
        {
            Then(() => Demand(stream.End > certificate.Batch.Sequence, input, "range up to", certificate.Batch, "S1"));
        }
    }

    /// <summary>Returns the statements if they lead down from the certificate within its base, and otherwise null.</summary>
    private SeenStatement[]? ChainOf(SeenCertificate certificate, IReadOnlyList<SignedStatement> statements)
    {
        SeenStatement[] chain = new SeenStatement[statements.Count];
        BatchRef? expected = certificate.Batch;
        for (int i = chain.Length - 1; i >= 0; i--)
        {
            if (Facts.Sightings.Statement(statements[i].Bytes.Span) is not { } seen || seen.Batch != expected
                || seen.Batch.Sequence.Value < certificate.Base)
            {
                return null;
            }

            (chain[i], expected) = (seen, seen.Previous);
        }

        return chain;
    }

    private void Demand(bool hasCounted, in Input input, string item, BatchRef batch, string rule)
    {
#if PLANTED
        hasCounted &= !Crypto.Planted.Is("canary-good-parts");
#endif
        if (!hasCounted && !Facts.Purges.WasPurgedAt(input.Party.Id, batch.Stream))
        {
            Fail($"{input.Party.Name} was sent a good {item} {batch} by {input.Sender.Name}, and it did not count ({rule}).",
                input.Party.Id, input.Sender.Id);
        }
    }
}
