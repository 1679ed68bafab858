using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Client;

/// <summary>What one witness says about changes of committee.</summary>
/// <param name="Witness">The witness that was asked.</param>
/// <param name="Report">Its report, or null if it gave none. The votes in it are not verified.</param>
/// <param name="Problem">Why it gave none.</param>
internal sealed record CommitteeAnswer(WitnessEntry Witness, CommitteeReport? Report, string? Problem)
{
    /// <summary>The witness runs a version that cannot change its committee.</summary>
    public bool IsTooOld { get; private init; }

    /// <summary>The witness does not know the caller's key.</summary>
    public bool IsRefusal { get; private init; }

    public static async Task<CommitteeAnswer> AskAsync(
        CommitteeTracker committees, Session session, WitnessEntry witness, CommitteeMessage request, CancellationToken cancellationToken)
    {
        WitnessConnection connection = committees.ConnectionTo(witness);
        CommitteeMessage? reply = null;
        bool isTooOld = false;
        (string? problem, bool isRefusal) = await Question.AskAsync(
            connection,
            async limit =>
            {
                Route route = connection.Receiving;
                using AsyncDuplexStreamingCall<IStatusRequest, IStatusReply> call = route.Client.Committee(new CallOptions(cancellationToken: limit));
                try
                {
                    await session.OpenAsync(call, route, limit).ConfigureAwait(false);
                }
                catch (RpcException error) when (error.StatusCode == StatusCode.Unimplemented)
                {
                    isTooOld = true;
                    return "The witness runs a version that cannot change its committee.";
                }

                await call.RequestStream.WriteAsync(CommitteeFrame.From(request), limit).ConfigureAwait(false);
                return await call.ResponseStream.MoveNext(limit).ConfigureAwait(false) && call.ResponseStream.Current is CommitteeFrame frame
                    && CommitteeMessage.TryParse(committees.Current.Committee.Cluster, frame.Message.Span, out reply) && reply is CommitteeReport
                    ? null
                    : "The witness answered without a report.";
            },
            cancellationToken).ConfigureAwait(false);
        return new CommitteeAnswer(witness, reply as CommitteeReport, problem) { IsTooOld = isTooOld, IsRefusal = isRefusal };
    }
}
