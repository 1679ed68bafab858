using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>Shows the committee, the votes on the next change, and the progress of the last one.</summary>
internal sealed class CommitteeStatusView(CommitteeStatus state)
{
    private Committee Committee => state.Committee;

    public void Show(Session session)
    {
        session.Answer($"Epoch {Committee.Epoch.Value} of cluster '{state.Cluster.Genesis.Name}' has {Committee.Size.Count} witnesses. A quorum is {Committee.Size.Quorum}.");
        TextTable table = new("Witness", "Role", "Address", "Progress");
        foreach (CommitteeAnswer answer in state.Answers)
        {
            table.Add(answer.Witness.Index.ToString(), RoleOf(answer), answer.Witness.Address.Authority, ProgressOf(answer));
            if (session.IsJson)
            {
                session.Event(EventOf(answer));
            }
        }

        table.Show(session, "");
        ShowVotes(session);
        foreach (CommitteeAnswer silent in state.Answers.Where(answer => answer.Report is null && !IsLeaver(answer)))
        {
            session.Answer($"  {silent.DescribeProblem()}");
        }

        session.Event(new CommitteeEvent(
            Committee.Epoch.Value, Committee.Size.Count, Committee.Size.Quorum, state.Survey.TakenOver, state.Survey.IsSettled));
    }

    private void ShowVotes(Session session)
    {
        List<Votes> live = [];
        foreach (IGrouping<(uint, Digest), Votes> proposal in state.Survey.Votes.GroupBy(votes => (votes.Attempt, votes.Change.Digest)))
        {
            FateView fate = new(state.Survey, proposal.First());
            foreach (Votes votes in proposal)
            {
                Show(session, votes, fate);
            }

            foreach (string line in fate.Lines())
            {
                session.Answer($"  {line}");
            }

            if (fate.Fate != ProposalFate.Dead)
            {
                live.Add(proposal.First());
            }
        }

        if (live.Count == 0)
        {
            session.Answer("No change is being voted on.");
        }
        else if (live.Count(votes => votes.Attempt == live[0].Attempt) > 1)
        {
            session.Answer("The vote is split. Agree on one change, propose it again, and let every operator approve the new file.");
        }
    }

    private void Show(Session session, Votes votes, FateView fate)
    {
        string kind = votes.Kind == VoteKind.Approval ? "approved" : "confirmed";
        session.Answer($"Change {CommitteeStatus.IdOf(votes.Change)}, attempt {votes.Attempt}: {kind} by witness "
            + $"{string.Join(", ", votes.Signatures.Select(vote => vote.Witness))} ({Committee.Size.Quorum} are needed).");
        IEnumerable<int> voters = votes.Signatures.Select(vote => vote.Witness.Value);
        session.Event(new VotesEvent(CommitteeStatus.IdOf(votes.Change), votes.Attempt, kind, voters, fate.JsonName));
    }

    private bool IsLeaver(CommitteeAnswer answer) => state.Cluster.StandingOf(answer.Witness.Index) == WitnessStanding.Leaver;

    private string RoleOf(CommitteeAnswer answer) => state.Cluster.StandingOf(answer.Witness.Index) switch
    {
        WitnessStanding.Member => "member",
        WitnessStanding.Follower => "follower",
        _ => "leaver",
    };

    private string ProgressOf(CommitteeAnswer answer) => (state.Cluster.StandingOf(answer.Witness.Index), answer.Report) switch
    {
        (WitnessStanding.Leaver, null) =>
            state.Survey.MaySwitchOff(answer.Witness.Index) ? "no answer; it may stay switched off" : "no answer; start it if you can",
        (WitnessStanding.Leaver, _) => state.Survey.MaySwitchOff(answer.Witness.Index)
            ? "may be switched off"
            : $"keep it running: {state.Survey.ReleasesOf(answer.Witness.Index)} members have its data, and {Committee.Size.Responsive} must",
        (_, null) => answer.IsRefusal ? "refuses this key" : "no answer",
        (_, { } report) when report.Epoch != Committee.Epoch => $"still in epoch {report.Epoch.Value}",
        (WitnessStanding.Follower, { } report) =>
            $"has copied {Math.Min(report.StoredBatches, state.Survey.StoredBatches):N0} of {state.Survey.StoredBatches:N0} batches",
        (_, { } report) when report.TakenOver != Committee.Epoch =>
            $"taking over: has heard from {report.Inventories.Count} peers, {report.PendingStreams:N0} streams to go",
        _ => Committee.Previous is null ? "ready" : "has taken over",
    };

    private CommitteeWitnessEvent EventOf(CommitteeAnswer answer) => new(
        Witness: answer.Witness.Index.Value,
        Role: RoleOf(answer),
        Address: answer.Witness.Address.Authority,
        Key: answer.Witness.Key.ToString(),
        Reachable: answer.Report is not null,
        Progress: ProgressOf(answer),
        Answer: answer.Report is { } report
            ? new TakeOverJson(report.Epoch.Value, report.TakenOver.Value, report.PendingStreams, report.StoredBatches)
            : new NoReportJson(answer.Problem),
        Approval: OpenApprovalOf(answer.Witness.Index),
        Leaver: IsLeaver(answer) ? new LeaverJson(state.Survey.MaySwitchOff(answer.Witness.Index)) : null);

    private OpenApprovalJson? OpenApprovalOf(WitnessIndex witness) =>
        state.Survey.VoterOf(witness) is { Terms: { } terms } voter && voter.ApprovedAttempt > voter.EndedAttempt
            ? new(FateView.TimeOf(terms), terms.IsUrgent, FateView.MembersOf(voter.Unready).Select(member => member.Value))
            : null;
}
