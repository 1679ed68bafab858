using Bft.Protocol.Membership;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Client;

/// <summary>The status that one witness reports about itself.</summary>
/// <param name="Witness">The witness.</param>
/// <param name="Status">The status, or null if the witness did not answer.</param>
/// <param name="Problem">Why the witness did not answer, or null if it did.</param>
/// <param name="RoundTrip">The time from dialling to the answer.</param>
public sealed record WitnessHealth(WitnessIndex Witness, StatusFrame? Status, string? Problem, TimeSpan RoundTrip)
{
    /// <summary>
    /// Whether the witness answered but refused the client, because its cluster.yaml does not name the key.
    /// </summary>
    public bool IsRefusal { get; init; }

    internal static async Task<WitnessHealth> AskAsync(
        WitnessConnection connection, SessionOpener session, CancellationToken cancellationToken, bool isBrief = false)
    {
        long start = session.Time.MonotonicMs;
        StatusFrame? status = null;
        (string? problem, bool isRefusal) = await Question.AskAsync(
            connection,
            async (route, limit) =>
            {
                using AsyncDuplexStreamingCall<IStatusRequest, IStatusReply> call = route.Client.Status(
                    new CallOptions(isBrief ? new Metadata { { WitnessClient.WithoutStreamsHeader, "1" } } : null, cancellationToken: limit));
                await session.OpenAsync(call, route, limit).ConfigureAwait(false);
                await call.RequestStream.CompleteAsync().ConfigureAwait(false);
                status = await call.ResponseStream.MoveNext(limit).ConfigureAwait(false) ? call.ResponseStream.Current as StatusFrame : null;
                return status is null ? "The witness answered without a status." : null;
            },
            cancellationToken).ConfigureAwait(false);
        return new WitnessHealth(connection.Witness, status, problem, TimeSpan.FromMilliseconds(session.Time.MonotonicMs - start)) { IsRefusal = isRefusal };
    }
}
