using System.CommandLine;
using System.Text;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Help;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>`bft committee`: changes the witnesses and their keys while the cluster runs.</summary>
internal static class CommitteeCommand
{
    private const string Examples = """
        Examples:
          bft committee propose --remove 3 --add w4/witness.yaml --out change.bft
          bft committee approve change.bft --key my-witness     each operator, for their own witness
          bft committee cancel change.bft --key my-witness      each operator, if the plan is dropped
          bft committee status --wait 10m                       votes, take-over, and who may be switched off
          bft committee export                                  the chain of changes, to ship with cluster.yaml
          bft committee restore restore.bft --key my-witness    each operator, after a disaster; see docs/restore.md

        A change takes effect when the operators of a quorum of the present members have approved it. Running
        publishers and subscribers follow by themselves. approve, cancel and restore need your witness's key; the others
        also work with a client's identity. docs/committee.md has the runbooks.
        """;

    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(300);

    private static readonly Option<TimeSpan?> Wait = Options.Time(
        "--wait", "Wait at most this long, such as 10m, until an approved change is complete and the leavers may be switched off.");

    public static Option<string?> Out { get; } = new("--out", "-o")
    {
        HelpName = "FILE",
        Description = $"Where to write the chain. Default: {ClusterFile.ChainFileName} next to cluster.yaml, where every command finds it.",
    };

    public static Command Create()
    {
        Command command = new("committee", "Add or remove witnesses, or replace their keys, while the cluster runs.")
        {
            ProposeCommand.Create(),
            ApproveCommand.Create(),
            CancelCommand.Create(),
            RestoreCommand.Create(),
            new Subcommand("status", "Show the committee, the votes on a change, and the progress of the take-over.", StatusAsync)
            {
                Takes = [Wait, .. CommitteeConnection.AsAnybody],
            },
            new Subcommand(
                "export", "Write the chain of changes, which a new client or witness needs once the first witnesses are gone.", ExportAsync)
            {
                Takes = [Out, .. CommitteeConnection.AsAnybody],
            },
        };
        Array.ForEach([command, .. command.Subcommands], one => HelpWithExamples.Add(one, Examples));
        return command;
    }

    public static string ChainPathOf(Session session) =>
        session.Get(Out) ?? Path.Combine(ClusterFolder.Of(session).Root, ClusterFile.ChainFileName);

    /// <summary>Lets a file be overwritten only by one of its own kind, so that a slip cannot destroy a key or cluster.yaml.</summary>
    public static void RequireReplaceable(string path, Action<string> load)
    {
        try
        {
            CommandException.ThrowIf(path.Length == 0, "--out is empty, but must be a path.");
            if (new FileInfo(path) is { Exists: true, Length: > 0 })
            {
                load(path);
            }
        }
        catch (ClusterFileException)
        {
            throw new CommandException(ExitCode.Usage, $"{path} exists and holds something else. Choose another --out.");
        }
    }

    private static async Task StatusAsync(Session session)
    {
        await using CommitteeAdmin admin = CommitteeConnection.Open(session);
        long begun = session.Time.GetTimestamp();
        CommitteeStatus state = await admin.GetStatusAsync(session.Interrupted);
        await using (new ProgressLine(session, () =>
            $"Epoch {state.Committee.Epoch.Value}: {state.Survey.TakenOver} of {state.Committee.Size.Count} members have taken over …"))
        {
            while (!state.Survey.IsSettled && session.Time.GetElapsedTime(begun) < session.Get(Wait))
            {
                await Task.Delay(Poll, session.Time, session.Interrupted);
                state = await admin.GetStatusAsync(session.Interrupted);
            }
        }

        new CommitteeStatusView(state).Show(session);
        state.RequireQuorum();
        CommandException.ThrowIf(
            !state.Survey.IsSettled && session.Has(Wait),
            "the change of committee was not complete within the time given by --wait.",
            ExitCode.Timeout);
    }

    private static async Task ExportAsync(Session session)
    {
        string path = ChainPathOf(session);
        await using CommitteeAdmin admin = CommitteeConnection.Open(session);
        CommitteeStatus state = await admin.GetStatusAsync(session.Interrupted);
        state.RequireQuorum();
        Committee newest = state.Committee;
        RequireReplaceable(path, file => newest = CommitteeFiles.LoadChain(file, newest));
        if (newest.Previous is null)
        {
            session.Answer("The committee has never changed, so cluster.yaml says all. No file was written.");
        }
        else
        {
            ReplacedFile.WriteAll(path, "the chain", Encoding.ASCII.GetBytes(CommitteeFiles.ChainText(newest)));
            session.Answer($"✓ Wrote the changes up to epoch {newest.Epoch.Value} to {path}.");
            session.Say($"Put it next to every copy of cluster.yaml, as {ClusterFile.ChainFileName}. It contains no secrets.");
        }

        session.Event(new ChainEvent(newest.Epoch.Value, newest.Previous is null ? null : path));
    }
}
