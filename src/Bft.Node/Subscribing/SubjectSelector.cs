using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Replaces the bodies of a filtered subscription with the chunks that match and their proof (R8).</summary>
internal sealed class SubjectSelector(SubjectFilter filter, ClusterLimits limits)
{
    /// <summary>Returns the frame itself if it is no body, or if a selection would not be shorter.</summary>
    public ISubscribeReply Select(ISubscribeReply frame, StreamLog log)
    {
        if (frame is not BodyFrame body
            || !BatchStatement.TryParse(log.Header.Cluster, log.ReadStatement(body.Slot.Sequence).Bytes.Span, out BatchStatement? statement, out _)
            || BodySelection.TryEncode(body.Body.Span, statement.Body.MessageCount, limits, filter) is not { } selection)
        {
            return frame;
        }

        body.BodyOwner?.Dispose();
        return new BodyFrame(body.Slot, selection) { IsSelection = true };
    }
}
