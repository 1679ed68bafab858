using System.CommandLine;
using System.Text;
using Bft.Cli.Commands;
using Bft.Cli.Files;
using Bft.Cli.Output;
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

    private static readonly Option<string> Out = new("--out", "-o")
    {
        HelpName = "FILE",
        Description = "Where to write the proposal. Only an earlier proposal is overwritten.",
        DefaultValueFactory = _ => "change.bft",
    };

    public static Command Create() => new("propose", "Write a proposal to add or remove witnesses, or to replace their keys.") { Remove, Add, Rotate, Repeat, Out };

    public static async Task RunAsync(Session session)
    {
        if (session.Get(Repeat) == (session.Has(Remove) || session.Has(Add) || session.Has(Rotate)))
        {
            throw new CommandException(ExitCode.Usage, "say what changes with --remove, --add or --rotate, or pass --repeat alone.");
        }

        string path = session.Get(Out);
        CommitteeCommand.RequireReplaceable(path, file => CommitteeFiles.LoadProposal(file));
        await using CommitteeConnection connection = CommitteeConnection.Open(session);
        CommitteeState state = await connection.GetStateAsync();
        state.RequireQuorum();
        Votes proposal = Votes.Propose(ChangeOf(session, state), Attempts.Next(state.Votes, state.Committee.Size));
        ReplacedFile.WriteAll(path, "the proposal", Encoding.ASCII.GetBytes(CommitteeFiles.ProposalText(proposal)));
        new ChangeView(state.Cluster, proposal).Show(session, path);
        ShowFollowers(session, state.Cluster, proposal.Change);
        session.Say($"""

            Wrote {path}. Nothing has changed yet. The operators of {state.Committee.Size.Quorum} present members must each run:
              {Screen.Program} committee approve {Screen.Quoted(path)} --cluster cluster.yaml --key WITNESS-FOLDER
            """);
    }

    private static CommitteeChange ChangeOf(Session session, CommitteeState state)
    {
        CommitteeChange? binding = state.Binding;
        if (session.Get(Repeat))
        {
            return binding ?? throw new CommandException(ExitCode.Usage, "no change has a quorum of approvals, so there is nothing to repeat.");
        }

        CommitteeChange change = Proposals.Make(state.Cluster, session.Get(Remove), session.Get(Add), session.Get(Rotate));
        return binding is null || binding.Digest == change.Digest ? change : throw new CommandException(
            ExitCode.Invalid, $"a quorum has approved the change {ChangeView.IdOf(binding)}, which must be finished first. If it has stalled, use --repeat.");
    }

    private static void ShowFollowers(Session session, ClusterFile cluster, CommitteeChange change)
    {
        string entries = string.Concat(change.Members.Where(member => cluster.StandingOf(member.Index) is null)
            .Select(member => ClusterFileWriter.FollowerText(Proposals.EntryOf(cluster, member))));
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
            session.Event("followers", fields => fields.WriteString("yaml", entries));
        }
    }
}
