using System.Buffers;
using NATS.Client.Core;

namespace Bft.Bench.Peers;

/// <summary>Handles one message. The buffers are valid only until it returns.</summary>
internal delegate ValueTask NatsHandler(string? replyTo, ReadOnlySequence<byte>? headers, ReadOnlySpan<byte> payload);

/// <summary>A NATS.Net subscription that calls its handler directly from the connection's read loop.</summary>
/// <remarks>
/// The usual subscriptions copy each message into a channel, and drop messages when it is full. The benchmark shares
/// its processors with the servers, so that work would lower the figures of NATS.
/// </remarks>
internal sealed class NatsReceiver(NatsConnection connection, string subject, NatsHandler handler)
    : NatsSubBase(connection, connection.SubscriptionManager, subject, queueGroup: null, opts: null)
{
    protected override ValueTask ReceiveInternalAsync(
        string subject, string? replyTo, ReadOnlySequence<byte>? headersBuffer, ReadOnlySequence<byte> payloadBuffer) =>
        handler(replyTo, headersBuffer, payloadBuffer.IsSingleSegment ? payloadBuffer.FirstSpan : payloadBuffer.ToArray());

    protected override void TryComplete()
    {
        // There is no channel to complete.
    }
}
