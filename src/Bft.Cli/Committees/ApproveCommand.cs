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

    public static Command Create() => new("approve", "Show what a proposal changes, and have your witness vote for it.") { File, Yes, Urgent };

    public static async Task RunAsync(Session session)
    {
        string key = WitnessKeyOptions.RequiredFileOf(session);
        Votes proposal = CommitteeFiles.LoadProposal(session.Get(File));
        await using CommitteeConnection connection = CommitteeConnection.Open(session);
        if (proposal.Change.Cluster != connection.Cluster.Committee.Cluster)
        {
            throw new CommandException(ExitCode.Invalid, proposal.Change.WhyNotAfter(connection.Cluster.Committee)!);
        }

        CommitteeState state = await connection.GetStateAsync();
        if (ReportsInEffect(session, state, proposal))
        {
            return;
        }

        if (CommitteeFiles.WhyInvalid(proposal.Change, state.Committee) is { } why)
        {
            throw new CommandException(ExitCode.Invalid, why);
        }

        WitnessEntry own = state.Members.FirstOrDefault(member => member.Witness.Index == connection.Own)?.Witness
            ?? throw new CommandException(ExitCode.Invalid, $"{key} is not the key of a member in epoch {state.Committee.Epoch.Value}, so it has no vote.");
        new ChangeView(state.Cluster, proposal).Show(session);
        state.RequireQuorum();
        try
        {
            await new Readiness(session, connection, state, proposal).RequireAsync(session.Get(Urgent));
            await ConfirmAsync(session, own.Index);
            await VoteAsync(session, connection, own, proposal);
        }
        catch (CommandException failure) when (failure.Code != ExitCode.Usage)
        {
            // The other operators may have finished the change meanwhile.
            if (!ReportsInEffect(session, await connection.GetStateAsync(), proposal))
            {
                throw;
            }
        }
    }

    private static bool ReportsInEffect(Session session, CommitteeState state, Votes proposal)
    {
        CommitteeChange change = proposal.Change;
        bool isInEffect = state.Committee.Change?.Digest == change.Digest;
        if (isInEffect)
        {
            session.Answer($"✓ The change {ChangeView.IdOf(change)} is in effect, and epoch {change.Epoch.Value} has begun. It needs no more approvals.");
            session.Event("inEffect", fields =>
            {
                fields.WriteString("change", ChangeView.IdOf(change));
                fields.WriteNumber("epoch", change.Epoch.Value);
            });
        }

        return isInEffect;
    }

    private static async Task ConfirmAsync(Session session, WitnessIndex own)
    {
        if (session.Get(Yes))
        {
            return;
        }

        if (Console.IsInputRedirected || session.IsJson)
        {
            throw new CommandException(ExitCode.Usage, "the proposal passed all checks, but nothing was approved. Pass --yes to approve it.");
        }

        await Console.Error.WriteAsync($"Approve this change as witness {own}? An approval cannot be withdrawn. [y/N] ");
        string? answer = await Task.Run(Console.ReadLine, CancellationToken.None).WaitAsync(session.Interrupted);
        if (answer?.Trim().ToLowerInvariant() is not ("y" or "yes"))
        {
            throw new CommandException(ExitCode.Usage, "nothing was approved.");
        }
    }

    private static async Task VoteAsync(Session session, CommitteeConnection connection, WitnessEntry own, Votes proposal)
    {
        int quorum = connection.Cluster.Committee.Size.Quorum;
        CommitteeAnswer answer = await connection.AskAsync(own, new ApprovalRequest(proposal));
        CommitteeReport report = answer.Report ?? throw new CommandException(ExitCode.Unreachable, $"{CommitteeState.ProblemOf(answer)} It is safe to run this command again.");
        if (report.Refusal.Length > 0)
        {
            throw new CommandException(ExitCode.Invalid, report.Refusal);
        }

        int approvals = report.Votes.Where(votes => (votes.Kind, votes.Attempt, votes.Change.Digest) == (VoteKind.Approval, proposal.Attempt, proposal.Change.Digest))
            .SelectMany(votes => votes.Signatures.Select(vote => vote.Witness)).Append(own.Index).Distinct().Count();
        session.Answer($"✓ Witness {own.Index} has approved. It knows of {approvals} of the {quorum} approvals that are needed.");
        session.Say($"`{Screen.Program} committee status` shows the votes and the take-over.");
        session.Event("approved", fields =>
        {
            fields.WriteString("change", ChangeView.IdOf(proposal.Change));
            fields.WriteNumber("witness", own.Index.Value);
            fields.WriteNumber("approvals", approvals);
            fields.WriteNumber("quorum", quorum);
        });
    }
}
