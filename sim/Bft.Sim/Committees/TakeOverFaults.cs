using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>Faults that chance alone seldom puts into a take-over: a slow member, a late reader, and a body that is lost.</summary>
internal sealed class TakeOverFaults(SimulatedCluster cluster)
{
    private const int Entity = 57;
    private const long Millisecond = 1_000_000;

    private readonly HashSet<BatchRef> _lostBodies = [];
    private uint _epoch;

    /// <summary>Tells whether the disk of the one witness that has acked a batch no longer gives its body.</summary>
    public bool IsBodyLost(FetchFrame fetch) =>
        _lostBodies.Count > 0 && fetch.Batch is { } digest && _lostBodies.Contains(new BatchRef(fetch.Stream, fetch.From, digest));

    public void Begin()
    {
        if (cluster.All.FirstOrDefault(party => party is ReceiverParty { IsByzantine: false }) is { } reader && Happens($"{reader.Name} is away", out _))
        {
            CutOff(reader, cluster.Plan.ChaosMilliseconds * Millisecond);
        }

        if (cluster.All.OfType<ConspiringPublisher>().FirstOrDefault() is { } publisher && Happens("a body is lost", out Lot lot))
        {
            WitnessParty holder = lot.Of([.. cluster.Witnesses.Where(witness => !witness.IsByzantine && witness.Id < cluster.Plan.Witnesses)]);
            ulong random = lot.Bits();
            cluster.Simulation.After(500 * Millisecond, () => LoseBody(publisher, holder, random));
        }
    }

    /// <summary>While a correct member of the old committee is away, the others depend on the liars' inventories.</summary>
    public void OnAdopted(uint epoch)
    {
        if (epoch <= _epoch)
        {
            return;
        }

        _epoch = epoch;
        if (!cluster.IsHealed && Happens("a member is slow", out Lot lot))
        {
            Party slow = cluster.All[lot.Of([.. cluster.MembersOf(epoch - 1)!.Members.Where(member => !cluster.All[member].IsByzantine)])];
            CutOff(slow, lot.Between(500, 10_000) * Millisecond);
        }
    }

    private void LoseBody(ConspiringPublisher publisher, WitnessParty holder, ulong random)
    {
        Incarnation incarnation = new((ulong)publisher.ClockMs, random);
        Branch branch = new(new StreamHeader(cluster.Cluster, cluster.KeyOf(publisher), cluster.Topics[0], incarnation), Sides.Both);
        VerifiedBatch batch = publisher.Extend(branch);
        _lostBodies.Add(batch.Reference);
        publisher.Send(batch, [holder.Id]);
    }

    private void CutOff(Party party, long nanoseconds)
    {
        foreach (WitnessParty other in cluster.Witnesses.Where(other => other != party))
        {
            cluster.Network.Cut(party.Id, other.Id, cluster.Now + nanoseconds);
            cluster.Network.Cut(other.Id, party.Id, cluster.Now + nanoseconds);
        }
    }

    private bool Happens(string what, out Lot lot)
    {
        if (!cluster.Simulation.Choices.Fault(ChoiceStream.Partition, Entity, cluster.Plan.TakeOverFaultPpm, out lot))
        {
            return false;
        }

        cluster.Simulation.Choices.Record(lot.Id, what);
        cluster.Simulation.Note(TraceKind.Note, -1, what);
        return true;
    }
}
