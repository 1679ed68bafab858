using System.CommandLine;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>`bft committee cancel`: tells the operator's own witness to end a proposal's attempt, and says whether the proposal is dead.</summary>
internal static class CancelCommand
{
    private static readonly Argument<string?> File = new("FILE")
    {
        Arity = ArgumentArity.ZeroOrOne,
        Description = "The proposal. Default: the one that your witness approved last, or else the only one that is being voted on.",
    };

    public static Command Create() => new Subcommand(
        "cancel", "Have your witness refuse a proposal for good, and show whether it can still take effect.", RunAsync)
    {
        Takes = [File, .. CommitteeConnection.AsOperator],
    };

    private static async Task RunAsync(Session session)
    {
        string key = WitnessKeyOptions.RequiredFileOf(session);
        Votes? given = session.Get(File) is { } path ? CommitteeFiles.LoadProposal(path) : null;
        await using CommitteeAdmin admin = CommitteeConnection.Open(session);
        CommitteeStatus state = await admin.GetStatusAsync(session.Interrupted);
        WitnessIndex own = CommitteeConnection.VoterOf(admin, key);
        Votes proposal = given ?? Latest(state, own);
        Show(session, (await admin.CancelAsync(state, proposal, session.Interrupted)).Survey, own, proposal);
    }

    private static Votes Latest(CommitteeStatus state, WitnessIndex own)
    {
        if (state.Members.First(member => member.Witness.Index == own) is { Report: null } silent)
        {
            throw new CommandException(ExitCode.Unreachable, $"{silent.DescribeProblem()} It is safe to try again.");
        }

        CommitteeSurvey survey = state.Survey;
        Votes[] all = [.. survey.Votes.Select(votes => Votes.Propose(votes.Change, votes.Attempt)).DistinctBy(each => (each.Attempt, each.Change.Digest))];
        Votes[] live = [.. all.Where(each => survey.FateOf(each) != ProposalFate.Dead)];
        Votes[] candidates = live.Length > 0 ? live : all;
        return Array.Find(candidates, each => survey.VoterOf(own)?.TermsOf(each) is not null) ?? candidates switch
        {
            [var only] => only,
            [] => throw new CommandException(ExitCode.Usage, "no change is being voted on. To cancel a proposal that nobody has approved, name its file."),
            _ => throw new CommandException(ExitCode.Usage, "there are votes for several proposals. Name the file of the one to cancel."),
        };
    }

    private static void Show(Session session, CommitteeSurvey survey, WitnessIndex own, Votes proposal)
    {
        FateView view = new(survey, proposal);
        string id = CommitteeStatus.IdOf(proposal.Change);
        bool isTooLate = view.Fate == ProposalFate.Irrevocable || (view.Fate != ProposalFate.Dead && survey.BoundTo(proposal.Change).Contains(own));
        session.Event(new CancelledEvent(
            Change: id,
            Attempt: proposal.Attempt,
            Witness: own.Value,
            Fate: view.JsonName,
            Refusals: survey.Refusing(proposal).Count,
            Quorum: survey.Committee.Size.Quorum,
            KeepNewWitnesses: view.NotRefusing.Count > 0));
        CommandException.ThrowIf(isTooLate, $"a confirmation cannot be withdrawn. {view.Verdict}", ExitCode.Invalid);
        session.Answer($"✓ Witness {own} has cancelled attempt {proposal.Attempt} of the change {id}.");
        session.Answer(view.Verdict);
        foreach (Votes other in survey.Votes.DistinctBy(votes => (votes.Attempt, votes.Change.Digest)))
        {
            if (other.Attempt > proposal.Attempt && other.Change.Digest == proposal.Change.Digest && survey.FateOf(other) != ProposalFate.Dead)
            {
                Session.Warn($"warning: the same change has votes in attempt {other.Attempt}, by which it can still take effect. Cancel that proposal too.");
            }
            else if (other.Attempt == proposal.Attempt && other.Change.Digest != proposal.Change.Digest)
            {
                Session.Warn($"warning: the change {CommitteeStatus.IdOf(other.Change)} is in the same attempt, and ends with it. "
                    + "If it is wanted, propose it again.");
            }
        }
    }
}
