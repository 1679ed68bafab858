using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Client;

/// <summary>What one witness says about changes of committee.</summary>
/// <param name="Witness">The witness that was asked.</param>
/// <param name="Report">Its report, or null if it gave none. The votes in it are not verified.</param>
/// <param name="Problem">Why it gave none.</param>
public sealed record CommitteeAnswer(WitnessEntry Witness, CommitteeReport? Report, string? Problem)
{
    /// <summary>The witness does not know the caller's key.</summary>
    public bool IsRefusal { get; private init; }

    /// <summary>Returns a sentence that names the witness and says why it gave no report.</summary>
    public string DescribeProblem() => $"Witness {Witness.Index} ({Witness.Address.Authority}): {(Problem ?? "no answer").TrimEnd('.')}.";

    /// <exception cref="CommitteeException">The witness gave no report, or refused what it was asked.</exception>
    internal CommitteeReport RequireReport() =>
        Report is null ? throw new CommitteeException(CommitteeFailure.Unreachable, $"{DescribeProblem()} It is safe to try again.")
        : Report.Refusal.Length > 0 ? throw new CommitteeException(CommitteeFailure.Refused, Report.Refusal)
        : Report;

    internal static CommitteeSurvey SurveyOf(Committee committee, IEnumerable<CommitteeAnswer> answers) => new(
        committee, answers.Where(answer => answer.Report is not null).ToDictionary(answer => answer.Witness.Index, answer => answer.Report!),
        RememberedSignatures.Instance);

    /// <summary>Asks the members, the followers and the leavers.</summary>
    internal static Task<CommitteeAnswer[]> AskAllAsync(
        CommitteeTracker committees, ClusterFile cluster, CommitteeMessage request, CancellationToken cancellationToken) =>
        Task.WhenAll(Enumerable.Range(0, CommitteeSize.Max).Select(index => new WitnessIndex(index)).Where(index => cluster.StandingOf(index) is not null)
            .Select(index => AskAsync(committees, committees.Current.Session, cluster.EntryOf(index)!, request, cancellationToken)));

    internal static async Task<CommitteeAnswer> AskAsync(
        CommitteeTracker committees, SessionOpener session, WitnessEntry witness, CommitteeMessage request, CancellationToken cancellationToken)
    {
        WitnessConnection connection = committees.ConnectionTo(witness);
        CommitteeMessage? reply = null;
        (string? problem, bool isRefusal) = await Question.AskAsync(
            connection,
            async (route, limit) =>
            {
                using AsyncDuplexStreamingCall<IStatusRequest, IStatusReply> call = route.Client.Committee(new CallOptions(cancellationToken: limit));
                await session.OpenAsync(call, route, limit).ConfigureAwait(false);
                await call.RequestStream.WriteAsync(CommitteeFrame.From(request), limit).ConfigureAwait(false);
                await call.RequestStream.CompleteAsync().ConfigureAwait(false);
                return await call.ResponseStream.MoveNext(limit).ConfigureAwait(false) && call.ResponseStream.Current is CommitteeFrame frame
                    && frame.TryParse(committees.Current.Committee.Cluster, out reply) && reply is CommitteeReport
                    ? null
                    : "The witness answered without a report.";
            },
            cancellationToken).ConfigureAwait(false);
        return new CommitteeAnswer(witness, reply as CommitteeReport, problem) { IsRefusal = isRefusal };
    }
}
