using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>The calls on which a witness tells its peers.</summary>
internal sealed class WitnessPeers(SimulatedCluster cluster, WitnessParty witness, Action<Connection, IFrame> send)
{
    private const int HeartbeatMs = 1000;

    private static readonly HeartbeatFrame Heartbeat = new();

    private readonly Connection?[] _calls = new Connection?[cluster.Plan.AllWitnesses];
    private readonly long[] _redialAt = new long[cluster.Plan.AllWitnesses];
    private WitnessSet _peers;

    public IEnumerable<Connection> Open => _calls.OfType<Connection>().Where(call => call.IsOpen);

    public bool IsPeer(int other) => _peers.Contains(new WitnessIndex(other));

    public Connection? CallTo(int peer) => peer < _calls.Length && _calls[peer] is { IsOpen: true } call ? call : null;

    /// <summary>Takes the peers from the witness's present file.</summary>
    public void Update() => _peers = PeerRules.PeersOf(witness.File, witness.Index, witness.File.StandingOf(witness.Index))
        .Aggregate(WitnessSet.Empty, (set, peer) => set.With(peer));

    public void RedialAtOnce() => Array.Clear(_redialAt);

    public void Clear()
    {
        Array.Clear(_calls);
        RedialAtOnce();
    }

    public void OnClosed(int peer)
    {
        _calls[peer] = null;
        _redialAt[peer] = cluster.Simulation.Now + (200L * 1_000_000);
    }

    public void OnTick(Predicate<int> dials)
    {
        for (int peer = 0; peer < _calls.Length; peer++)
        {
            if (IsPeer(peer) && _calls[peer] is null && dials(peer) && cluster.Simulation.Now >= _redialAt[peer])
            {
                _calls[peer] = cluster.Network.Open(witness, peer, ChannelKind.Exchange, new PeerCall());
            }
            else if (_calls[peer] is { IsOpen: true } call && ((PeerCall)call.ClientState!).IsHeartbeatDue(witness.SteadyMs, HeartbeatMs))
            {
                send(call, Heartbeat);
            }
        }
    }

    /// <summary>Sends a frame to one peer, or to all.</summary>
    public void Tell(WitnessIndex? peer, IExchangeRequest frame)
    {
        for (int other = 0; other < _calls.Length; other++)
        {
            if ((peer is null || peer.Value.Value == other) && _calls[other] is { IsOpen: true } call && IsWanted(other, frame))
            {
                ((PeerCall)call.ClientState!).LastSent = witness.SteadyMs;
                send(call, frame);
            }
        }
    }

    private bool IsWanted(int peer, IExchangeRequest frame) =>
        witness.Known.Epoch == Epoch.Zero || PeerRules.MayReceive(witness.File.StandingOf(new WitnessIndex(peer)), frame);

    private sealed class PeerCall
    {
        public long LastSent { get; set; }

        public bool IsHeartbeatDue(long now, int interval)
        {
            bool isDue = now - LastSent > interval;
            LastSent = isDue ? now : LastSent;
            return isDue;
        }
    }
}
