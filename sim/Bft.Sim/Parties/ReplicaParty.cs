using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>One of several publishers with the same key and no journal. Each run sends a few batches, ends, and starts again.</summary>
internal sealed class ReplicaParty(SimulatedCluster cluster, int id, string name, Topic topic) : PublisherParty(cluster, id, name, topic, Batches)
{
    private const int Batches = 6;
    private const int LeavingTicks = 5;
    private const long Millisecond = 1_000_000;

    private int _endAtLeft;
    private int _ticksToStop;
    private int? _ticksToExit;

    protected override bool MayBroadcast => Left > _endAtLeft;

    protected override PublisherJournal? OpenJournal() => null;

    protected override void OnStart()
    {
        // Some runs send nothing, and some are stopped while they claim or have batches in flight.
        Lot lot = Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id);
        _endAtLeft = Left - (Cluster.IsHealed ? 2 : lot.Below(3));
        _ticksToStop = !Cluster.IsHealed && lot.Below(4) == 0 ? 1 + lot.Below(6) : int.MaxValue;
        _ticksToExit = null;
        base.OnStart();
    }

    protected override void OnCrash()
    {
        base.OnCrash();
        Cluster.Checks.ForEach(check => check.OnJournalLost(Id, isOld: false));
    }

    protected override void OnTick()
    {
        base.OnTick();
        if (_ticksToExit is null)
        {
            if (Left > 0 && (--_ticksToStop == 0 || (!MayBroadcast && InFlight == 0 && Driver.Header is not null)))
            {
                Driver.Leave();
                _ticksToExit = LeavingTicks;
            }
        }
        else if (--_ticksToExit == 0 || !Driver.IsLeaving)
        {
            Lot lot = Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id);
            Crash(isPowerCut: false, ref lot, "ends");

            // The replicas start at the same moments, so that their claims meet.
            long period = 4L * Cluster.Plan.TickMilliseconds * Millisecond;
            long offset = ((Identity + Cluster.Plan.Replicas - Id) * Millisecond) + lot.Between(0, Millisecond);
            Cluster.Simulation.After(period - (Cluster.Simulation.Now % period) + offset, Start);
        }
    }
}
