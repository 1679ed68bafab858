using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>Collects heads all through a run, and hands forged files to verifiers that know more or less.</summary>
/// <remarks>It always asks with the same nonce, so that it can put heads of different times into one round.</remarks>
internal sealed class HostileRelay(SimulatedCluster cluster, int id, string name) : ReadingClient(cluster, id, name)
{
    private const int AskEveryMs = 800;
    private const int ExportsPerRound = 3;

    private readonly Dictionary<Topic, List<HeadRound>> _rounds = cluster.Topics.ToDictionary(topic => topic, _ => new List<HeadRound>());
    private long _dueAtMs = 2 * AskEveryMs;
    private int _turns;
    private int _lastTurns = 2;

    protected override void OnTick()
    {
        base.OnTick();
        if (!IsWorking && SteadyMs >= _dueAtMs && _lastTurns > 0)
        {
            // Once the run is at rest, one more turn for each topic sees all that has happened.
            _lastTurns -= Combined.IsAtRest ? 1 : 0;
            _dueAtMs = SteadyMs + (Cluster.IsHealed ? 2 * AskEveryMs : AskEveryMs);
            Begin(ForgeAsync(Cluster.Topics[_turns++ % 2]));
        }
    }

    private async Task ForgeAsync(Topic topic)
    {
        _rounds[topic].Add(await GetHeadsAsync(topic, default(Digest)).ConfigureAwait(false));
        for (int i = 0; i <= ExportsPerRound; i++)
        {
            Lot lot = NextLot();
            Committee committee = lot.Below(2) == 0 ? Cluster.Committee : Cluster.Operators.Newest;
            ClusterFile owners = lot.Below(2) == 0 ? Combined.Directory.Bare : Combined.Directory.Read();
            ForgedFile forged = new(Cluster, topic, _rounds[topic], NextLot());
            using MemoryStream file = new();
            if (i < ExportsPerRound ? forged.TryWriteExport(file) : forged.TryWriteReceipt(file))
            {
                ProofVerdict verdict = Combined.Judge.Verify(file, topic, committee, owners, $"A file of the relay ({forged.Recipe})");
                Cluster.Probe(ProbeNames.ForgedFileIs(verdict.Kind), Id);
            }
        }
    }
}
