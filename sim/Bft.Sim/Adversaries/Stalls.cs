using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// The fetches and subscriptions that a Byzantine witness keeps alive without making progress. No timeout for silence
/// ends such a call, so the caller must notice by itself that nothing comes of it.
/// </summary>
internal sealed class Stalls(SimulatedCluster cluster, WitnessParty witness)
{
    private const long KeepAliveMs = 500;

    private readonly List<Stall> _stalls = [];
    private long _keptAliveAt;

    public void OnAccepted(Connection call)
    {
        if (call.Kind is ChannelKind.Fetch or ChannelKind.Bodies or ChannelKind.Tips
            && cluster.Simulation.Choices.Fault(ChoiceStream.Flood, witness.Id, cluster.Plan.StallPpm, out Lot lot))
        {
            cluster.Simulation.Choices.Record(lot.Id, $"{witness.Name} stalls a call of {call.Client.Name}");
            cluster.Simulation.Note(TraceKind.Attack, witness.Id, "stalls a call", call.Client.Id);
            _stalls.Add(new Stall(call) { FramesLeft = lot.Below(3) });
        }
    }

    /// <summary>Whether the witness holds back the next frame of a call.</summary>
    public bool Withholds(Connection call, IFrame frame) =>
        _stalls.Find(stall => stall.Call == call) is { } stall && (frame is FetchedFrame || stall.FramesLeft-- <= 0);

    public void OnTick()
    {
        _stalls.RemoveAll(stall => !stall.Call.IsOpen);
        if (witness.SteadyMs - _keptAliveAt >= KeepAliveMs)
        {
            _keptAliveAt = witness.SteadyMs;
            foreach (Connection call in _stalls.Select(stall => stall.Call))
            {
                cluster.Network.Send(
                    call, witness, call.Kind == ChannelKind.Fetch ? EmptyFrame.Instance : new HeartbeatFrame());
            }
        }
    }

    private sealed record Stall(Connection Call)
    {
        public int FramesLeft { get; set; }
    }
}
