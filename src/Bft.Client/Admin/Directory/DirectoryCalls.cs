using Bft.Configuration;
using Bft.Crypto;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Client;

internal sealed record DirectoryReport(Digest Digest, DirectoryAnswer Answer)
{
    /// <summary>D10: the lease's term, or null if the command must wait.</summary>
    public ulong? Term { get; init; }
}

/// <summary>D9: asks the witnesses about their directories.</summary>
internal static class DirectoryCalls
{
    /// <summary>A witness takes only a few bytes from a connection before it has verified a hello.</summary>
    private const int EarlyBytesMax = 512;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// Returns the reports of at least n − f members. With <paramref name="whyNot"/>, each is asked until it has
    /// applied the tips.
    /// </summary>
    /// <exception cref="TooFewAnswersException">Fewer witnesses answered.</exception>
    public static Task<List<WitnessAnswer<DirectoryReport>>> AskAsync(
        CommitteeTracker committees, DirectoryQuestion question, TimeSpan grace, CancellationToken cancellationToken,
        Func<DirectoryAnswer, string?>? whyNot = null, Action<WitnessAnswer<DirectoryReport>>? onAnswer = null,
        Digest own = default) =>
        committees.AskAsync(view => QuorumCalls.AskAsync(
            view.Connections,
            view.Committee.Size,
            async (connection, enough) =>
            {
                while (true)
                {
                    WitnessAnswer<DirectoryReport> answer =
                        await AskAsync(connection, view.Session, new DirectoryFrame(own, question.Encode()), enough).ConfigureAwait(false);
                    onAnswer?.Invoke(answer);
                    string? problem = answer.Value is null ? null : whyNot?.Invoke(answer.Value.Answer);
                    if (whyNot is null || problem is not null || answer.Value is not { Answer.HasApplied: false })
                    {
                        return problem is null ? answer : answer with { Value = null, Problem = problem };
                    }

                    await Task.Delay(Pause, committees.Time, enough).ConfigureAwait(false);
                }
            },
            grace,
            cancellationToken));

    /// <summary>X1: returns a quorum's consent to an admin's purges.</summary>
    /// <exception cref="TooFewAnswersException">Fewer than n − f members agreed.</exception>
    public static Task<PurgeConsent> CollectConsentAsync(
        CommitteeTracker committees, DirectoryEdit edit, List<DirectoryRecord> purges, CancellationToken cancellationToken) =>
        committees.AskAsync(async view =>
        {
            byte[] statement = PurgeConsent.Statement(view.Committee, edit.Admin, edit.Organisation.Name, purges);
            List<WitnessAnswer<DirectoryReport>> answers = await QuorumCalls.AskAsync(
                view.Connections, view.Committee.Size, AskOneAsync, TimeSpan.Zero, cancellationToken).ConfigureAwait(false);
            return new PurgeConsent(
                view.Committee.Epoch,
                [.. answers.Take(view.Committee.Size.Quorum).Select(one => (one.Witness, one.Value!.Answer.Consent!.Value))]);

            async Task<WitnessAnswer<DirectoryReport>> AskOneAsync(WitnessConnection connection, CancellationToken enough)
            {
                WitnessAnswer<DirectoryReport> answer =
                    await AskAsync(connection, view.Session, new DirectoryQuestion([], []) { Purges = purges }, enough)
                        .ConfigureAwait(false);
                return answer.Value is null || (answer.Value.Answer.Consent is { } signature
                    && PurgeConsent.IsGiven(view.Committee, statement, answer.Witness, signature, Ed25519.Instance))
                    ? answer
                    : answer with { Value = null, Problem = "It refuses the purge. Check its organisations and clock, and that the topic is not append-only." };
            }
        });

    private static Task<WitnessAnswer<DirectoryReport>> AskAsync(
        WitnessConnection connection, SessionOpener session, DirectoryQuestion question, CancellationToken cancellationToken) =>
        AskAsync(connection, session, new DirectoryFrame(default, question.Encode()), cancellationToken);

    public static async Task<WitnessAnswer<DirectoryReport>> AskAsync(
        WitnessConnection connection, SessionOpener session, DirectoryFrame question, CancellationToken cancellationToken)
    {
        DirectoryReport? report = null;
        (string? problem, bool isRefusal) = await Question.AskAsync(
            connection,
            async (route, limit) =>
            {
                report = await ReadAsync(route, session, question, limit).ConfigureAwait(false);
                return report is null ? "The witness's answer about the directory is malformed." : null;
            },
            cancellationToken).ConfigureAwait(false);
        return new WitnessAnswer<DirectoryReport>(connection.Witness, report, problem, isRefusal);
    }

    private static async Task<DirectoryReport?> ReadAsync(
        Route route, SessionOpener session, DirectoryFrame question, CancellationToken limit)
    {
        using AsyncDuplexStreamingCall<IStatusRequest, IStatusReply> call =
            route.Client.Directory(new CallOptions(cancellationToken: limit));
        bool isSmall = question.Message.Length <= EarlyBytesMax;
        await session.OpenAsync(call, route, limit, isSmall ? question : null).ConfigureAwait(false);
        if (!isSmall)
        {
            await call.RequestStream.WriteAsync(question, limit).ConfigureAwait(false);
        }

        await call.RequestStream.CompleteAsync().ConfigureAwait(false);
        return await call.ResponseStream.MoveNext(limit).ConfigureAwait(false)
            && call.ResponseStream.Current is DirectoryFrame frame
            && DirectoryAnswer.Parse(frame.Message.Span) is { } answer
            ? new DirectoryReport(frame.Digest, answer) { Term = frame.MustWait ? null : frame.Term }
            : null;
    }
}
