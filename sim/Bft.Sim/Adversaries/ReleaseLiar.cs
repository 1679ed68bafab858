using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>Lets a Byzantine witness grant every claim, and offer old or forged releases (P9, W12).</summary>
internal sealed class ReleaseLiar(SimulatedCluster cluster, int witness)
{
    /// <summary>The offsets of a release's epoch, incarnation, stream, sequence, digest, number and signature.</summary>
    private static readonly int[] Fields = [0, 4, 20, 52, 60, 92, 93, 100];

    private readonly List<ReadOnlyMemory<byte>> _seen = [];
    private ReadOnlyMemory<byte> _certificate;

    public IFrame Bend(IFrame frame)
    {
        if (frame is not (GrantFrame or StandingFrame { Offer: not null }))
        {
            return frame;
        }

        Lot lot = cluster.Simulation.Choices.Next(ChoiceStream.Workload, witness);
        if (frame is StandingFrame standing)
        {
            return standing with { Offer = Bend(standing.Offer, ref lot) };
        }

        GrantFrame grant = (GrantFrame)frame;
        _certificate = grant.Certificate.IsEmpty ? _certificate : grant.Certificate;
        byte[] certificate = _certificate.ToArray();
        if (certificate.Length > 0 && lot.Below(4) == 0)
        {
            certificate[^(1 + lot.Below(64))] ^= 1;
        }

        return new GrantFrame(grant.Nonce, IsGranted: lot.Below(5) > 0, certificate, Bend(grant.Offer, ref lot));
    }

    private OfferFields? Bend(OfferFields? offer, ref Lot lot)
    {
        _seen.AddRange(offer?.Releases ?? []);
        if (_seen.Count == 0 || lot.Below(4) == 0)
        {
            return lot.Below(4) == 0 ? null : offer;
        }

        byte[] forged = _seen[^1].ToArray();
        forged[lot.Of(Fields)] ^= (byte)lot.Below(3);
        return new OfferFields([lot.Of(_seen), forged, forged], lot.Below(2) == 0 ? default : new Incarnation(ulong.MaxValue, 0));
    }
}
