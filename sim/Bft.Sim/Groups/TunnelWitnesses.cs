using Bft.Messaging;
using Bft.Node;
using Bft.Wire.Frames;

namespace Bft.Sim.Groups;

/// <summary>One member's call to one witness. Each direction keeps its order, and a null frame ends the call.</summary>
internal sealed class TunnelCall(GroupMember member, int witness)
{
    public GroupMember Member => member;

    public int Witness => witness;

    /// <summary>The witness's number for it, or 0 before it has arrived there.</summary>
    public ulong Number { get; set; }

    public Queue<(long DueMs, ITunnelRequest? Frame)> Up { get; } = new();

    public Queue<(long DueMs, ITunnelReply? Frame)> Down { get; } = new();
}

/// <summary>Four witnesses with the real <see cref="Tunnel"/>, and the lines to them. The first may lie, but it cannot sign.</summary>
internal sealed class TunnelWitnesses(GroupRun run)
{
    public const int Count = 4;

    private const int Liar = 0;

    private readonly Dictionary<(int Witness, JobTopic Topic), Tunnel> _tunnels = [];
    private readonly List<TunnelCall> _calls = [];
    private readonly List<GroupFrame> _signed = []; // a payload is a place in this list
    private readonly List<(JobTopic Topic, RelayFrame Frame)> _overheard = [];

    private bool IsLying => run.Plan.HasLiar && run.HasFaults;

    public TunnelCall Open(GroupMember member, int witness)
    {
        TunnelCall call = new(member, witness);
        Send(call, new JoinFrame(default, default));
        _calls.Add(call);
        return call;
    }

    public void Send(TunnelCall call, ITunnelRequest? frame) => call.Up.Enqueue((DueMs(call), frame));

    public RelayFrame Sign(GroupFrame frame, ulong caller)
    {
        _signed.Add(frame);
        run.Checkers.Costs.OnFrame();
        return new RelayFrame(caller, BitConverter.GetBytes(_signed.Count - 1));
    }

    public GroupFrame Read(RelayFrame frame) => _signed[BitConverter.ToInt32(frame.Payload.Span)];

    public void Step()
    {
        _calls.RemoveAll(TakeRequests);
        foreach (Tunnel tunnel in run.NowMs % 1000 == 0 ? _tunnels.Values.ToArray() : [])
        {
            tunnel.OnTick(run.NowMs);
        }

        if (IsLying && run.Random.Next(5) == 0 && _calls.FindAll(call => call.Witness == Liar) is [_, ..] victims)
        {
            Lie(victims[run.Random.Next(victims.Count)]);
        }
    }

    private long DueMs(TunnelCall call) => run.NowMs + run.Random.NextInt64(run.Plan.FrameDelayMaxMs + 1)
        + (IsLying && call.Witness == Liar && run.Random.Next(20) == 0 ? run.Random.Next(run.Random.Next(2) == 0 ? 4000 : 15_000) : 0);

    /// <summary>Returns true if the call has ended.</summary>
    private bool TakeRequests(TunnelCall call)
    {
        (int, JobTopic) name = (call.Witness, call.Member.Life.Topic);
        Tunnel tunnel = _tunnels[name] = _tunnels.GetValueOrDefault(name) ?? new Tunnel();
        while (call.Member.Reaches(call.Witness) && call.Up.TryPeek(out (long DueMs, ITunnelRequest?) next) && next.DueMs <= run.NowMs)
        {
            switch (call.Up.Dequeue().Frame)
            {
                case JoinFrame:
                    call.Number = tunnel.Join(frame => Reply(call, frame), run.NowMs);
                    break;
                case BidFrame bid:
                    tunnel.OnBid(call.Number, bid, run.NowMs);
                    break;
                case RelayFrame relay:
                    tunnel.OnRelay(call.Number, relay, run.NowMs);
                    break;
                default:
                    tunnel.Leave(call.Number, run.NowMs);
                    return true;
            }
        }

        return false;
    }

    private void Reply(TunnelCall call, ITunnelReply frame)
    {
        if (IsLying && call.Witness == Liar)
        {
            if (frame is RelayFrame relay)
            {
                _overheard.Add((call.Member.Life.Topic, relay));
            }

            if (run.Random.Next(15) == 0)
            {
                return;
            }
        }

        call.Down.Enqueue((DueMs(call), frame));
    }

    private void Lie(TunnelCall victim)
    {
        List<(JobTopic Topic, RelayFrame Frame)> old = _overheard.FindAll(one => one.Topic == victim.Member.Life.Topic);
        ITunnelReply? lie = run.Random.Next(20) switch
        {
            0 => null,
            1 => new SeatFrame(0, IsOffered: true),
            2 => new SeatFrame(run.Random.NextInt64(2) * 2 * GroupPlan.EpochMs, IsYours: run.Random.Next(2) == 0),
            _ => old.Count == 0 ? new HeartbeatFrame() : old[run.Random.Next(old.Count)].Frame,
        };
        victim.Down.Enqueue((run.NowMs, lie));
    }
}
