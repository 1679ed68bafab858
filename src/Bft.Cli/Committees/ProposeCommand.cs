using System.CommandLine;
using System.Text;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>`bft committee propose`: writes a change for the operators to approve. It signs nothing.</summary>
internal static class ProposeCommand
{
    private static readonly Option<int[]> Remove = new("--remove") { HelpName = "I", Description = "Remove the witness with this index. Can be repeated." };

    private static readonly Option<string[]> Add = new("--add")
    {
        HelpName = "FILE",
        Description = "Add the witness of this witness.yaml, which `bft witness init` wrote. Can be repeated.",
    };

    private static readonly Option<string[]> Rotate = new("--rotate")
    {
        HelpName = "I=KEY",
        Description = "Give a witness the new key that `bft witness rotate` printed. Can be repeated.",
    };

    private static readonly Option<bool> Repeat = new("--repeat") { Description = "Propose again the change that a quorum has approved, if its vote has stalled." };

    private static readonly Option<TimeSpan?> ExpiresIn = Options.Time(
        "--expires-in", "Let the proposal and its approvals expire after this long, such as 2h or 7d. Default: 1d. At most 30d.");

    private static readonly Option<string> Out = new("--out", "-o")
    {
        HelpName = "FILE",
        Description = "Where to write the proposal. Only an earlier proposal is overwritten.",
        DefaultValueFactory = _ => "change.bft",
    };

    public static Command Create() => new Subcommand(
        "propose", "Write a proposal to add or remove witnesses, or to replace their keys.", RunAsync)
    {
        Takes = [Remove, Add, Rotate, Repeat, ExpiresIn, Out, .. CommitteeConnection.AsAnybody],
    };

    private static async Task RunAsync(Session session)
    {
        CommandException.ThrowIf(
            session.Get(Repeat) == (session.Has(Remove) || session.Has(Add) || session.Has(Rotate)),
            "say what changes with --remove, --add or --rotate, or pass --repeat alone.");
        TimeSpan lifetime = session.Get(ExpiresIn) ?? TimeSpan.FromMilliseconds(ApprovalTerms.DefaultLifetimeMs);
        CommandException.ThrowIf(
            lifetime.TotalMilliseconds is < 1000 or > ApprovalTerms.LifetimeMaxMs,
            "--expires-in must be between 1s and 30d.");
        string path = session.Get(Out);
        CommitteeCommand.RequireReplaceable(path, file => CommitteeFiles.LoadProposal(file));
        await using CommitteeAdmin admin = CommitteeConnection.Open(session);
        CommitteeStatus state = await admin.GetStatusAsync(session.Interrupted);
        state.RequireQuorum();
        Votes proposal = ProposalOf(session, state);
        DateTimeOffset expires = DateTimeOffset.FromUnixTimeSeconds((session.Now + lifetime).ToUnixTimeSeconds());
        ReplacedFile.WriteAll(path, "the proposal", Encoding.ASCII.GetBytes(CommitteeFiles.ProposalText(proposal, expires)));
        new ChangeView(state.Cluster, proposal, expires).Show(session, path);
        ShowFollowers(session, state.Cluster, proposal.Change);
        session.Say($"""

            Wrote {path}. Nothing has changed yet. The operators of {state.Committee.Size.Quorum} present members must each run:
              {Screen.Program} committee approve {Screen.Quoted(path)} --cluster cluster.yaml --key WITNESS-FOLDER
            """);
    }

    private static Votes ProposalOf(Session session, CommitteeStatus state)
    {
        CommitteeSurvey survey = state.Survey;
        CommitteeChange change = session.Get(Repeat)
            ? survey.Repeatable ?? throw new CommandException(ExitCode.Usage, "no change has a quorum of approvals, so there is nothing to repeat.")
            : Proposals.Make(state.Cluster, session.Get(Remove), session.Get(Add), session.Get(Rotate));
        Votes proposal = state.Propose(change);
        if (survey.Repeatable is { } other && other.Digest != change.Digest && survey.BoundTo(other) is { Count: > 0 } bound)
        {
            Session.Warn($"warning: witness {string.Join(", ", FateView.MembersOf(bound))} confirmed the change {CommitteeStatus.IdOf(other)}, and will "
                + $"approve no other. This proposal needs {state.Committee.Size.Quorum} of the other members.");
        }

        return proposal;
    }

    private static void ShowFollowers(Session session, ClusterFile cluster, CommitteeChange change)
    {
        string entries = string.Concat(change.Members.Where(member => cluster.StandingOf(member.Index) is null)
            .Select(member => ClusterFileWriter.FollowerText(cluster.Rules.Witnesses.EntryOf(member))));
        if (entries.Length > 0)
        {
            session.Answer(TerminalText.Lines(
            [
                "",
                "Add this to cluster.yaml at every witness, old and new. Reload the old ones, and start the new ones:",
                "",
                "followers:",
                .. entries.TrimEnd().Split('\n'),
            ]));
            session.Event(new FollowersEvent(entries));
        }
    }
}
