using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>A client of b that fills the topics of a with bytes, and one witness with streams.</summary>
internal sealed class Guest(SimulatedCluster cluster, int id, string name) : DirectoryParty(cluster, id, name)
{
    private const int Moves = 6;

    private int _moves;

    /// <summary>Whether the change that gives it its name is stored.</summary>
    public bool IsNamed { get; set; }

    public bool IsDone => _moves == Moves;

    protected override void OnTick()
    {
        if (!IsNamed || IsDone)
        {
            return;
        }

        base.OnTick();
        if (!IsTurn(40, out Lot lot))
        {
            return;
        }

        _moves++;
        Note("fills its shares", lot);
        Topic topic = lot.Below(3) == 0 ? DirectoryWorld.Topics[0] : new Topic($"a/{Name}-{_moves}");
        SendToAll(Extend(NewStream(topic, ref lot), payloadBytes: 1200));

        // Streams that only one witness hears of cost the run least.
        for (int i = 0; Cluster.Plan.HasSmallShares && i < 6; i++)
        {
            Send(Cluster.Plan.ChaosMilliseconds % Cluster.Plan.Witnesses, Extend(NewStream(new Topic($"b/g{_moves}-{i}"), ref lot)));
        }
    }
}
