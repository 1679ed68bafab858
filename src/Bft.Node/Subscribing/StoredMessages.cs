using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Decodes a stored body as a reader would. A witness does that only for mail (M1), copies (M3) and orders (O16, O17).</summary>
internal static class StoredMessages
{
    /// <summary>The messages refer to the body's memory.</summary>
    /// <exception cref="StoreDamageException">The batch's statement cannot be read.</exception>
    public static DecodedMessage[] Decode(StreamLog log, BodyFrame body, ClusterLimits limits) =>
        BatchStatement.TryParse(log.Header.Cluster, log.ReadStatement(body.Slot.Sequence).Bytes.Span, out BatchStatement? statement, out _)
            ? DecodedBody.Read(statement.Body, body.Body, limits)
            : throw new InvalidOperationException($"The stored statement of {body.Slot} is malformed.");
}
