using System.CommandLine;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>`bft committee approve`: shows a proposal, checks it, and tells the operator's own witness to vote for it.</summary>
internal static class ApproveCommand
{
    private static readonly Argument<string> File = new("FILE") { Description = "The proposal that `bft committee propose` wrote." };

    private static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Do not ask. Without a terminal and without this, the proposal is only shown and checked." };

    private static readonly Option<bool> Urgent = new("--urgent") { Description = "Do not wait for every new witness or key. A quorum of the proposed members must be ready." };

    public static Command Create() => new Subcommand(
        "approve", "Show what a proposal changes, and have your witness vote for it.", RunAsync)
    {
        Takes = [File, Yes, Urgent, .. CommitteeConnection.AsOperator],
    };

    private static async Task RunAsync(Session session)
    {
        string key = WitnessKeyOptions.RequiredFileOf(session);
        Votes proposal = CommitteeFiles.LoadProposal(session.Get(File));
        DateTimeOffset expires = CommitteeFiles.LoadExpiry(session.Get(File))
            ?? DateTimeOffset.FromUnixTimeSeconds(session.Now.AddMilliseconds(ApprovalTerms.DefaultLifetimeMs).ToUnixTimeSeconds());
        await using CommitteeAdmin admin = CommitteeConnection.Open(session);
        if (proposal.Change.Cluster != admin.Cluster.Committee.Cluster)
        {
            throw new CommandException(ExitCode.Invalid, proposal.Change.WhyNotAfter(admin.Cluster.Committee)!);
        }

        CommitteeStatus state = await admin.GetStatusAsync(session.Interrupted);
        if (ReportsInEffect(session, state, proposal))
        {
            return;
        }

        CommandException.ThrowIfAny(CommitteeFiles.WhyInvalid(proposal.Change, state.Committee), ExitCode.Invalid);
        WitnessIndex own = CommitteeConnection.VoterOf(admin, key);
        new ChangeView(state.Cluster, proposal, expires).Show(session);
        ApprovalTerms terms = new(expires.ToUnixTimeMilliseconds(), session.Get(Urgent));
        try
        {
            CheckedProposal ready;
            await using (new ProgressLine(session, () => "Checking that the proposed members are ready …"))
            {
                ready = await admin.CheckAsync(state, proposal, terms, session.Interrupted);
            }

            foreach (string warning in ready.Warnings)
            {
                Session.Warn($"warning: {warning}");
            }

            await ConfirmAsync(session, own);
            (int approvals, ApprovalTerms? recorded) = await ready.ApproveAsync(session.Interrupted);
            Report(session, state, proposal, own, approvals, recorded, terms);
        }
        catch (CommitteeException)
        {
            // The other operators may have finished the change meanwhile.
            if (!ReportsInEffect(session, await admin.GetStatusAsync(session.Interrupted), proposal))
            {
                throw;
            }
        }
    }

    private static bool ReportsInEffect(Session session, CommitteeStatus state, Votes proposal)
    {
        CommitteeChange change = proposal.Change;
        bool isInEffect = state.Committee.Change?.Digest == change.Digest;
        if (isInEffect)
        {
            session.Answer($"✓ The change {CommitteeStatus.IdOf(change)} is in effect, and epoch {change.Epoch.Value} has begun. It needs no more approvals.");
            session.Event(new InEffectEvent(CommitteeStatus.IdOf(change), change.Epoch.Value));
        }

        return isInEffect;
    }

    private static async Task ConfirmAsync(Session session, WitnessIndex own)
    {
        if (session.Get(Yes))
        {
            return;
        }

        CommandException.ThrowIf(
            Console.IsInputRedirected || session.IsJson,
            "the proposal passed all checks, but nothing was approved. Pass --yes to approve it.");
        bool isApproved = await Prompt.AskAsync(
            session, $"Approve this change as witness {own}? Once a quorum has approved, it may be too late to cancel.");
        CommandException.ThrowIf(!isApproved, "nothing was approved.");
    }

    private static void Report(
        Session session, CommitteeStatus state, Votes proposal, WitnessIndex own, int approvals, ApprovalTerms? terms, ApprovalTerms wanted)
    {
        int quorum = state.Committee.Size.Quorum;
        session.Answer($"✓ Witness {own} has approved. It knows of {approvals} of the {quorum} approvals that are needed.");
        if (terms?.ExpiresAtMs < wanted.ExpiresAtMs)
        {
            session.Answer($"It had approved before, and that approval still expires at {FateView.TextOf(FateView.TimeOf(terms))}.");
        }

        session.Say($"`{Screen.Program} committee status` shows the votes and the take-over.");
        DateTimeOffset? expires = terms is null ? null : FateView.TimeOf(terms);
        session.Event(new ChangeApprovedEvent(CommitteeStatus.IdOf(proposal.Change), own.Value, approvals, quorum, expires));
    }
}
