using Bft.Protocol.Membership;

namespace Bft.Client;

/// <summary>E4, E11: asks the proposed members whether they are ready, waits for those that still copy, and explains a refusal.</summary>
internal sealed class ReadinessWait(CommitteeAdmin admin, CommitteeStatus state, Votes proposal, CancellationToken cancellationToken)
{
    private static readonly TimeSpan BehindMax = TimeSpan.FromMilliseconds(Readiness.BehindMaxMs);
    private static readonly TimeSpan StallMax = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(250);

    private readonly Dictionary<WitnessIndex, CommitteeAnswer> _answers = state.Members.ToDictionary(answer => answer.Witness.Index);
    private long _progressAt = admin.Time.GetTimestamp();

    private bool IsStalled => admin.Time.GetElapsedTime(_progressAt) >= StallMax;

    /// <param name="isUrgent">Whether a quorum of ready members is enough.</param>
    /// <returns>The warnings.</returns>
    /// <exception cref="CommitteeException">The change must wait.</exception>
    public async Task<string[]> RequireAsync(bool isUrgent)
    {
        IReadOnlyList<CommitteeMember> members = proposal.Change.Members;
        if (!isUrgent && state.Survey.NeededLeavers is [var needed, ..])
        {
            throw new CommitteeException(CommitteeFailure.NotUrgent,
                $"witness {needed} has not handed over its data since the last change. Wait for `bft committee status --wait 10m`.");
        }

        Readiness readiness = await WaitAsync(isUrgent).ConfigureAwait(false);
        string[] problems = [.. members.Select(member => ProblemOf(member.Index, readiness.Members[member.Index])).OfType<string>()];
        if (!readiness.Allows(isUrgent))
        {
            string[] lines = ["the new committee is not ready, so nothing was approved.", .. problems];
            throw readiness.Allows(isUrgent: true)
                ? new CommitteeException(CommitteeFailure.NotUrgent, lines)
                : new CommitteeException(CommitteeFailure.Refused, lines.Append(
                    $"Only {members.Count - problems.Length} of {members.Count} proposed members are ready, "
                    + $"and a quorum is {new CommitteeSize(members.Count).Quorum}."));
        }

        return [.. problems.Select(problem => $"{problem} It will count as faulty until it works.")];
    }

    /// <summary>A follower that reaches within a minute what the members store now is at most a minute behind.</summary>
    private async Task<Readiness> WaitAsync(bool isUrgent)
    {
        Readiness readiness = await AskAsync(proposal.Change.Members).ConfigureAwait(false);
        long begun = _progressAt = admin.Time.GetTimestamp();
        while (!readiness.Allows(isUrgent) && admin.Time.GetElapsedTime(begun) < BehindMax && !IsStalled
            && proposal.Change.Members.Where(member => readiness.Members[member.Index] == MemberReadiness.Behind).ToArray() is [_, ..] behind)
        {
            await Task.Delay(Poll, admin.Time, cancellationToken).ConfigureAwait(false);
            readiness = await AskAsync(behind).ConfigureAwait(false);
        }

        return readiness;
    }

    private async Task<Readiness> AskAsync(IEnumerable<CommitteeMember> members)
    {
        CommitteeAnswer[] answers = await Task.WhenAll(members.Select(member =>
            admin.AskAsync(state.Cluster.Rules.Witnesses.EntryOf(member), new ReportRequest(proposal), cancellationToken))).ConfigureAwait(false);
        foreach (CommitteeAnswer answer in answers)
        {
            if (answer.Report?.StoredBatches > _answers.GetValueOrDefault(answer.Witness.Index)?.Report?.StoredBatches)
            {
                _progressAt = admin.Time.GetTimestamp();
            }

            _answers[answer.Witness.Index] = answer;
        }

        return CommitteeAnswer.SurveyOf(state.Committee, _answers.Values).ReadinessOf(proposal, state.Survey.StoredBatches);
    }

    private string? ProblemOf(WitnessIndex member, MemberReadiness readiness) => readiness switch
    {
        MemberReadiness.NoAnswer => _answers[member].DescribeProblem() + (state.Committee.Set.Contains(member) ? "" : " Start it as a follower."),
        MemberReadiness.NoKey => $"Witness {member} does not have the proposed key. After `bft witness rotate`, reload it with SIGHUP.",
        MemberReadiness.Behind => $"Witness {member} has copied {_answers[member].Report!.StoredBatches:N0} of {state.Survey.StoredBatches:N0} batches."
            + (IsStalled ? " Check that the members list it under followers, and have reloaded cluster.yaml." : ""),
        _ => null,
    };
}
