using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>P5: keeps a publisher's last hand-over on each call until a batch can carry it.</summary>
/// <remarks>A certificate waits longer here than in the real client, and a batch of any size may carry it.</remarks>
internal sealed class WaitingHandOvers(SimulatedNetwork network, Party publisher)
{
    private readonly List<(Connection Call, CertifiedFrame Frame)> _waiting = [];

    public void Send(Connection call, IPublishRequest frame)
    {
        network.Sent(publisher, call.Server, frame, network.BytesOf(frame).Length);
        CertifiedFrame? earlier = _waiting.Find(one => one.Call == call).Frame;
        _waiting.RemoveAll(one => one.Call == call);
        if (frame is BatchFrame batch)
        {
            frame = batch with { HandOver = earlier };
        }
        else if (earlier is not null)
        {
            network.SendReported(call, publisher, earlier);
        }

        if (frame is CertifiedFrame { Statements.Count: 0 } handOver)
        {
            _waiting.Add((call, handOver));
        }
        else
        {
            network.SendReported(call, publisher, frame);
        }
    }

    /// <summary>Sends each alone. A crash has closed the calls, so it loses what waited.</summary>
    public void Flush()
    {
        _waiting.ForEach(one => network.SendReported(one.Call, publisher, one.Frame));
        _waiting.Clear();
    }
}
