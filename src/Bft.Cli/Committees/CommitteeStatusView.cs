using System.Text.Json;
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
            session.Event("witness", fields => Write(fields, answer));
        }

        table.Show(session, "");
        ShowVotes(session);
        foreach (CommitteeAnswer silent in state.Answers.Where(answer => answer.Report is null && !IsLeaver(answer)))
        {
            session.Answer($"  {silent.DescribeProblem()}");
        }

        session.Event("committee", fields =>
        {
            fields.WriteNumber("epoch", Committee.Epoch.Value);
            fields.WriteNumber("witnesses", Committee.Size.Count);
            fields.WriteNumber("quorum", Committee.Size.Quorum);
            fields.WriteNumber("takenOver", state.Survey.TakenOver);
            fields.WriteBoolean("settled", state.Survey.IsSettled);
        });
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
        session.Event("votes", fields =>
        {
            fields.WriteString("change", CommitteeStatus.IdOf(votes.Change));
            fields.WriteNumber("attempt", votes.Attempt);
            fields.WriteString("kind", kind);
            fields.WriteNumbers("witnesses", votes.Signatures.Select(vote => vote.Witness.Value));
            fields.WriteString("fate", fate.JsonName);
        });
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

    private void Write(Utf8JsonWriter fields, CommitteeAnswer answer)
    {
        fields.WriteNumber("witness", answer.Witness.Index.Value);
        fields.WriteString("role", RoleOf(answer));
        fields.WriteString("address", answer.Witness.Address.Authority);
        fields.WriteString("key", answer.Witness.Key.ToString());
        fields.WriteBoolean("reachable", answer.Report is not null);
        fields.WriteString("progress", ProgressOf(answer));
        if (answer.Report is { } report)
        {
            fields.WriteNumber("epoch", report.Epoch.Value);
            fields.WriteNumber("takenOverEpoch", report.TakenOver.Value);
            fields.WriteNumber("pendingStreams", report.PendingStreams);
            fields.WriteNumber("storedBatches", report.StoredBatches);
        }
        else
        {
            fields.WriteString("problem", answer.Problem);
        }

        if (state.Survey.VoterOf(answer.Witness.Index) is { Terms: { } terms } voter && voter.ApprovedAttempt > voter.EndedAttempt)
        {
            fields.WriteString("approvalExpires", FateView.TimeOf(terms));
            fields.WriteBoolean("urgent", terms.IsUrgent);
            fields.WriteNumbers("waitsFor", FateView.MembersOf(voter.Unready).Select(member => member.Value));
        }

        if (IsLeaver(answer))
        {
            fields.WriteBoolean("maySwitchOff", state.Survey.MaySwitchOff(answer.Witness.Index));
        }
    }
}
