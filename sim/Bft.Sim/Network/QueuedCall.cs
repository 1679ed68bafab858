using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>P5: a publisher's call behind the client's own <see cref="SendQueue"/>, where a batch carries a certificate.</summary>
internal sealed class QueuedCall
{
    private readonly SendQueue _queue = new(long.MaxValue, PublishMemory.Shared.Join());
    private readonly SimulatedCluster _cluster;
    private readonly Connection _call;
    private int _unsent;

    public QueuedCall(SimulatedCluster cluster, Connection call)
    {
        _cluster = cluster;
        _call = call;
        _queue.Open();
    }

    /// <param name="frame">The frame.</param>
    /// <param name="slot">Its slot, if it is a batch.</param>
    /// <param name="delay">Says whether a certificate waits, and whether a batch passes it.</param>
    public void Send(IPublishRequest frame, Slot slot, HandOverDelay delay)
    {
        _cluster.Network.Sent(_call.Client, _call.Server, frame, _cluster.Network.BytesOf(frame).Length);
        _unsent++;
        switch (frame)
        {
            case CertifiedFrame { Statements.Count: 0 } bare
                when delay.Deadline is not null && QuorumCertificate.TryParse(bare.Certificate.Span, out QuorumCertificate? parsed):
                if (_queue.AddHandOver(bare, parsed.Batch.Stream))
                {
                    _unsent--;
                }

                return;
            case BatchFrame batch:
                _queue.Add(batch, slot, isCovered: _ => false, delay.MayPass);
                break;
            default:
                _queue.Add(frame);
                break;
        }

        Write();
    }

    /// <summary>A resend would hide a frame that the queue has lost, so the frames are counted.</summary>
    public void Flush()
    {
        _queue.Flush();
        Write();
        if (_unsent != 0)
        {
            throw new InvalidOperationException($"The send queue has lost {_unsent} frames (P5).");
        }
    }

    private void Write()
    {
        while (_queue.TryTake() is var (frame, body))
        {
            _cluster.Network.SendReported(_call, _call.Client, frame);
            _unsent -= frame is BatchFrame { HandOver: not null } ? 2 : 1;
            body?.Dispose();
        }
    }
}
