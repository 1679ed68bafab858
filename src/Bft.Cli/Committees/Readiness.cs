using System.Diagnostics;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>E4, E11: checks that the cluster can work after a change, before an operator approves it.</summary>
internal sealed class Readiness(Session session, CommitteeConnection connection, CommitteeState state, Votes proposal)
{
    private static readonly TimeSpan BehindMax = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan StallMax = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(250);

    /// <param name="isUrgent">Whether a quorum of ready members is enough.</param>
    /// <exception cref="CommandException">The change must wait.</exception>
    public async Task RequireAsync(bool isUrgent)
    {
        IReadOnlyList<CommitteeMember> members = proposal.Change.Members;

        // A faulty witness could claim to be too old, so an urgent change can still remove it.
        CommitteeState.RequireNoneTooOld(state.Members.Where(answer => !isUrgent || members.Any(member => member.Index == answer.Witness.Index)));
        if (!isUrgent && state.Leavers.FirstOrDefault(leaver => !state.MaySwitchOff(leaver)) is { } needed)
        {
            throw new CommandException(ExitCode.Invalid,
                $"witness {needed.Witness.Index} has not handed over its data since the last change. Wait for `bft committee status --wait 10m`, or pass --urgent.");
        }

        string?[] problems;
        await using (new ProgressLine(session, () => "Checking that the proposed members are ready …"))
        {
            problems = await Task.WhenAll(members.Select(WhyNotReadyAsync));
        }

        int ready = problems.Count(problem => problem is null);
        int quorum = new CommitteeSize(members.Count).Quorum;
        if (ready < quorum || (!isUrgent && members.Where((member, place) => problems[place] is not null && IsNew(member)).Any()))
        {
            string advice = ready < quorum ? $"Only {ready} of {members.Count} proposed members are ready, and a quorum is {quorum}." : "Pass --urgent to approve it anyway.";
            throw new CommandException(ExitCode.Invalid, string.Join("\n  ", ["the new committee is not ready, so nothing was approved.", .. problems.OfType<string>(), advice]))
            {
                HasLines = true,
            };
        }

        foreach (string problem in problems.OfType<string>())
        {
            Session.Warn($"warning: {problem} It will count as faulty until it works.");
        }
    }

    private bool IsNew(CommitteeMember member) => state.Committee.IndexOf(member.Key) is null;

    private async Task<string?> WhyNotReadyAsync(CommitteeMember member)
    {
        bool joins = !state.Committee.Set.Contains(member.Index);
        CommitteeAnswer answer = await AskAsync(member);
        CommitteeState.RequireNoneTooOld([answer]);
        return answer.Report is not { } report ? CommitteeState.ProblemOf(answer) + (joins ? " Start it as a follower." : "")
            : !report.Votes.Any(votes => (proposal with { Kind = VoteKind.Possession, Signatures = votes.Signatures }).IsSignedBy(member.Index, member.Key, Ed25519.Instance))
                ? $"Witness {member.Index} does not have the proposed key. After `bft witness rotate`, reload it with SIGHUP."
            : joins ? await WhyBehindAsync(member, report.StoredBatches)
            : null;
    }

    /// <summary>A follower that reaches within a minute what the members store now is at most a minute behind.</summary>
    private async Task<string?> WhyBehindAsync(CommitteeMember member, long stored)
    {
        (long begun, long progressAt) = (Stopwatch.GetTimestamp(), Stopwatch.GetTimestamp());
        while (stored < state.StoredBatches && Stopwatch.GetElapsedTime(begun) < BehindMax && Stopwatch.GetElapsedTime(progressAt) < StallMax)
        {
            await Task.Delay(Poll, session.Interrupted);
            if ((await AskAsync(member)).Report?.StoredBatches is { } now && now > stored)
            {
                (stored, progressAt) = (now, Stopwatch.GetTimestamp());
            }
        }

        return stored >= state.StoredBatches ? null
            : $"Witness {member.Index} has copied {stored:N0} of {state.StoredBatches:N0} batches."
                + (Stopwatch.GetElapsedTime(progressAt) < StallMax ? "" : " Check that the members list it under followers, and have reloaded cluster.yaml.");
    }

    private Task<CommitteeAnswer> AskAsync(CommitteeMember member) => connection.AskAsync(Proposals.EntryOf(state.Cluster, member), new ReportRequest(proposal));
}
