using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A Byzantine member that has stolen the retired keys, and forges acks and certificates of earlier epochs.</summary>
internal sealed class KeyThief(SimulatedCluster cluster, WitnessParty witness)
{
    /// <summary>Every forged root names this run, by which the checkers know it.</summary>
    public const ulong Run = 1UL << 62;

    private const int FirstEntity = 256; // above the other entities of the stream

    public void OnTick(IEnumerable<Connection> calls)
    {
        if (!cluster.Simulation.Choices.Fault(ChoiceStream.Adversary, FirstEntity + witness.Id, cluster.Plan.TheftPpm, out Lot lot))
        {
            return;
        }

        uint inForce = FirstInForce();
        StreamLog[] streams = [.. witness.Store.Streams.Where(log => log.Tip is not null)];

        // Retired keys can deceive a party that knows no later epoch, and no rule prevents that.
        Connection[] victims = [.. calls.Where(call => call.Other(witness).Known?.Epoch.Value >= inForce)];
        if (inForce > 0 && streams.Length > 0 && victims.Length > 0)
        {
            Connection call = lot.Of(victims);
            cluster.Simulation.Choices.Record(lot.Id, $"{witness.Name} uses retired keys on {call.Other(witness).Name}");
            Forge(call, lot.Of(streams), (uint)lot.Below((int)inForce), inForce, ref lot);
        }
    }

    /// <summary>A committee is in force until every correct member of the next one has taken over.</summary>
    private uint FirstInForce()
    {
        uint epoch = 0;
        while (epoch < cluster.Operators.Newest.Epoch.Value && cluster.MembersOf(epoch + 1)!.Members.All(member =>
            cluster.All[member] is WitnessParty party && (party.IsByzantine || party.IsGone || party.TakenOver > epoch)))
        {
            epoch++;
        }

        return epoch;
    }

    private void Forge(Connection call, StreamLog log, uint epoch, uint inForce, ref Lot lot)
    {
        BatchRef tip = log.Tip!.Value;
        BatchStatement invented = BatchStatement.Create(log.Header, log.End, Ancestor.Previous(tip.Digest), Branch.BodyOf(cluster, [1], out byte[] body));

        // A forged certificate of an open batch counts, and may fork the stream of a publisher that signed two.
        BatchRef? open = cluster.IsCorrect(cluster.PartyOf(log.Header.Publisher)) ? log.RecordedAboveTip().FirstOrDefault()?.Reference : null;
        BatchRef batch = lot.Below(3) switch
        {
            0 when open is not null => open.Value,
            1 => tip with { Digest = invented.Reference.Digest },
            _ => invented.Reference,
        };
        Membership members = cluster.MembersOf(epoch)!;
        AckBundle[] acks = [.. members.Members.Where(member => IsHeld(member, epoch, inForce)).Select(member => Ack(member, epoch, batch))];
        if (acks.Length < members.Quorum)
        {
            if (acks.Length > 0 && call.Kind == ChannelKind.Exchange)
            {
                cluster.Network.Send(call, witness, new AcksFrame(lot.Of(acks).Encode()));
            }

            return;
        }

        cluster.Simulation.Probe("certificate forged with retired keys (E8)", witness.Id);
        QuorumCertificate forged = new(batch, new Epoch(epoch), [.. acks.Take(members.Quorum).Select(ack => AckForge.EntryOf(ack, ack.Leaves[0]))]);
        if (call.Kind == ChannelKind.Bodies && batch == invented.Reference)
        {
            cluster.Network.Send(call, witness, new CertifiedFrame(forged.Bytes, [new SignedStatement(invented.Bytes, witness.Signer.Sign(invented.Bytes.Span))]));
            cluster.Network.Send(call, witness, new BodyFrame(batch.Slot, body));
        }
        else
        {
            cluster.Network.Send(call, witness, new TipFrame(forged.Bytes));
        }
    }

    private bool IsHeld(int member, uint epoch, uint inForce) => cluster.All[member].IsByzantine
        || !cluster.MembersOf(inForce)!.Contains(member) || cluster.KeyOf(member, epoch) != cluster.KeyOf(member, inForce);

    private AckBundle Ack(int member, uint epoch, BatchRef batch) => new AckForge(cluster.Schedule.SignerOf(member, epoch)).Sign(
        new AckRootStatement(cluster.Cluster, new Epoch(epoch), new WitnessIndex(member), new Protocol.Model.Run(Run), new Mark(1), 1, default(Digest)),
        new AckStatement(batch, batch.Sequence));
}
