using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A client that forges hellos, batches and hand-overs, and signs batches that break the format.</summary>
internal sealed class ForgingClient : HostileClient
{
    private const int HandOverEntity = 64; // plus its own

    public ForgingClient(SimulatedCluster cluster, int id, string name)
        : base(cluster, id, name) =>
        cluster.Overheard.Certified = certificate => After(1, () => HandOver(certificate));

    protected override void OnTick()
    {
        base.OnTick();
        if (!Cluster.Simulation.Choices.Fault(ChoiceStream.Forgery, Id, Cluster.Plan.ForgeryPpm / 2, out Lot lot))
        {
            return;
        }

        int witness = lot.Below(Cluster.Plan.AllWitnesses);
        switch (lot.Below(8))
        {
            case < 2:
                HelloStatement hello = Hellos.StatementFor(Cluster.Cluster, Cluster.KeyOf(this), witness);
                Forge(witness, new HelloFrame(hello.Client, hello.Sign(Cluster.SignerOf(this))), ref lot);
                break;
            case < 5:
                Forge(witness, Extend(NewStream(Cluster.Topics[0], ref lot)), ref lot);
                break;
            case < 7:
                (SignedBatch illegal, string what) =
                    OddBatches.Illegal(Cluster, NewStream(Cluster.Topics[0], ref lot).Header, ref lot);
                Note($"signs {what}", lot, witness);
                Send(witness, new BatchFrame(illegal));
                break;

            // These are certified, so they end with the chaos. Otherwise a run would never settle.
            case 7 when !Cluster.IsHealed && lot.Below(3) == 0:
                (SignedBatch odd, string how) =
                    OddBatches.Undecodable(Cluster, NewStream(Cluster.Topics[0], ref lot).Header, ref lot);
                Note($"publishes {how}", lot);
                for (int each = 0; each < Cluster.Plan.AllWitnesses; each++)
                {
                    Send(each, new BatchFrame(odd));
                }

                break;
            default:
                break;
        }
    }

    /// <summary>A witness examines a certificate only until it stores the slot, so the forgery races the genuine one.</summary>
    private void HandOver(QuorumCertificate certificate)
    {
        if (Cluster.Simulation.Choices.Fault(
            ChoiceStream.Forgery, HandOverEntity + Id, 2 * Cluster.Plan.ForgeryPpm, out Lot lot))
        {
            int witness = lot.Below(Cluster.Plan.AllWitnesses);
            CertifiedFrame certified = Cluster.Overheard.FrameOf(certificate);
            if (lot.Below(3) == 0 && Cluster.Overheard.LastBatch is { } batch)
            {
                Send(witness, certified);
                Forge(witness, new BatchFrame(batch), ref lot);
            }
            else if (Cluster.Plan.CarriesCertificates && lot.Below(2) == 0)
            {
                BatchFrame own = Extend(NewStream(Cluster.Topics[0], ref lot));
                Forge(witness, own with { HandOver = certified with { Statements = [] } }, ref lot);
            }
            else
            {
                Forge(witness, certified, ref lot);
            }
        }
    }

    private void Forge(int witness, IFrame genuine, ref Lot lot)
    {
        if (SignedFields.Forge(genuine, Cluster.ForgersKeys, ref lot, witness) is var (forged, what))
        {
            Note(what, lot, witness);
            Send(witness, forged);
        }
    }
}
