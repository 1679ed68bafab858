using Bft.Node;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>Whatever rotted in a store is served again by its witness at the end (W9: damage is repaired from peers).</summary>
internal sealed class Readable(SimulatedCluster cluster) : Checker
{
    private readonly SortedDictionary<int, int> _rounds = [];

    /// <summary>What is certified is never lost: a part of that property, only where stores rot.</summary>
    public override string Name => "durability";

    /// <summary>A whole round has passed since the chaos, and what it found is repaired.</summary>
    public override bool IsSettled => Core.All(witness => _rounds.TryGetValue(witness.Id, out int before) && witness.ScrubRounds > before + 1 && witness.Store.Damages.Count == 0);

    private IEnumerable<WitnessParty> Core => cluster.Witnesses.Where(witness => witness.IsUp && cluster.IsInCore(witness.Id));

    public override void OnHealed()
    {
        foreach (WitnessParty witness in cluster.Witnesses.Where(witness => cluster.IsInCore(witness.Id)))
        {
            _rounds.Add(witness.Id, witness.IsUp ? witness.ScrubRounds : 0);
        }
    }

    public override void OnEnd()
    {
        foreach (WitnessParty witness in Core)
        {
            if (witness.Store.Damages.Mended > 0)
            {
                cluster.Simulation.Probe("rot repaired", witness.Id);
            }

            foreach (StreamLog log in witness.Store.Streams)
            {
                for (Sequence sequence = log.FirstKept; sequence < log.End; sequence = sequence.Following)
                {
                    log.Check(new DamagedPart(log.Header.Id, sequence));
                    log.Check(new DamagedPart(log.Header.Id, sequence, IsCertificate: true));
                }
            }

            DamagedPart part = default;
            for (int left = witness.Store.Damages.Count; left > 0; left--)
            {
                part = witness.Store.Damages.After(part, 1)!.Value.First;
                if (IsDeletedByPeers(witness, part))
                {
                    Excuse("rotten where all peers have deleted");
                }
                else
                {
                    Fail($"{NameOf(witness.Id)} cannot read its record of slot {part.Sequence} of {part.Stream}.", witness.Id);
                }
            }
        }
    }

    /// <summary>S2: witnesses delete whole ranges, and their ranges differ, so one may keep what no peer can repair.</summary>
    private bool IsDeletedByPeers(WitnessParty witness, DamagedPart part)
    {
        bool needsBody = !part.IsCertificate && witness.Store.TryFind(part.Stream, out StreamLog? own) && part.Sequence >= own.Floor;
        return Core.Where(peer => peer != witness).All(peer =>
            peer.Store.TryFind(part.Stream, out StreamLog? log) && part.Sequence < (needsBody ? log.Floor : log.FirstKept));
    }
}
