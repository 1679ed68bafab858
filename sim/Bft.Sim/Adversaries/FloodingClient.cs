using Bft.Node;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>
/// A client that fills the witnesses' memory with batches that can never be certified. It does not stop when the core
/// heals, so correct parties must make progress beside it.
/// </summary>
internal sealed class FloodingClient(SimulatedCluster cluster, int id, string name) : HostileClient(cluster, id, name)
{
    private const int Burst = 3;
    private const int EarlyStreams = 3;
    private const int EarlyBytes = 12_000;
    private const int TopicCount = 32;

    private readonly List<Branch> _lonely = [];
    private readonly List<Branch> _early = [];

    /// <summary>The one witness that is sent first batches. Its acks are the only ones that they get.</summary>
    private WitnessParty Target => Cluster.Witnesses.First(witness => !witness.IsByzantine);

    protected override void OnTick()
    {
        base.OnTick();
        if (!Cluster.Simulation.Choices.Fault(ChoiceStream.Flood, Id, Cluster.Plan.FloodPpm, out Lot lot))
        {
            return;
        }

        if (lot.Below(2) == 0)
        {
            SendEarly(ref lot);
        }
        else
        {
            SendLonely(ref lot);
            Measure();
        }
    }

    /// <summary>W4: a witness holds these for a first batch that never comes.</summary>
    private void SendEarly(ref Lot lot)
    {
        if (_early.Count < EarlyStreams)
        {
            _early.Add(NewStream(lot.Of(Cluster.Topics), ref lot));
            Extend(_early[^1]);
        }

        int at = lot.Below(_early.Count);
        int witness = lot.Below(2) == 0 ? Target.Id : lot.Below(Cluster.Plan.AllWitnesses);
        Note("floods with an early batch", lot, witness);
        Send(witness, Extend(_early[at], 1 + lot.Below(EarlyBytes)));
        if (_early[at].Batches.Count > Cluster.Plan.WindowSlots)
        {
            _early.RemoveAt(at);
        }
    }

    /// <summary>C3 and W11: new streams and further slots that one witness acks alone.</summary>
    private void SendLonely(ref Lot lot)
    {
        Note("floods one witness with streams and slots", lot, Target.Id);
        for (int i = 0; i < Burst; i++)
        {
            if (_lonely.Count == 0 || lot.Below(2) == 0)
            {
                _lonely.Add(NewStream(new Topic($"topic-flood-{lot.Below(1 + lot.Below(TopicCount))}"), ref lot));
                Send(Target.Id, Extend(_lonely[^1]));
            }
            else
            {
                Send(Target.Id, Extend(_lonely[lot.Below(Math.Min(_lonely.Count, 4))]));
            }
        }
    }

    /// <summary>Counts in the target's store, and not by the counters that enforce the limits.</summary>
    private void Measure()
    {
        WitnessParty target = Target;
        if (target.IsUp)
        {
            StreamLog[] streams = [.. target.Store.Streams.Where(log => log.Header.Publisher == Cluster.KeyOf(this))];
            int slots = streams.Sum(log => log.RecordedAboveTip().Count());
            foreach (Checker check in Cluster.ChecksOf(target))
            {
                check.OnAmount(target.Id, "streams of one publisher", streams.Length, Cluster.Plan.StreamsPerPublisherMax);
                check.OnAmount(target.Id, "uncertified acks of one publisher", slots, Cluster.Plan.UncertifiedSlotsMax);
            }
        }
    }
}
