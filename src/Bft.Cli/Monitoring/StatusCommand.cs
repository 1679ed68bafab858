using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Client;

namespace Bft.Cli.Monitoring;

/// <summary>`bft status`: what each witness says of itself.</summary>
internal static class StatusCommand
{
    public static Command Create() => new Subcommand(
        "status", "Show the state of each witness and whether the cluster has a quorum.", RunAsync)
    {
        Takes = [Options.Cluster, Options.Identity, Connection.AnswerTime, .. HostOptions.OfClient],
        Examples = """
            Examples:
              bft status --cluster cluster/cluster.yaml
              bft status --json

            The figures are each witness's own report and are not verified. Only the streams that this identity may
            read, or has published, are listed. The command also names the stalled orders that this identity may use,
            and shows an admin how full the shares of its organisation's retainBytes are. Neither changes the exit code.
            `bft doctor` looks further, and says what to do.

            Columns:
              State     serving, recovering (starting up), not acking (after data loss), stalled (no progress),
                        following (not a member yet), taking over (after a change of committee), or left (no longer a member)
              Commits   the number of the witness's last journal commit
              Journal   the size of its journal
              Evidence  how many proofs of faults it has (see bft evidence)
              Peers     how many other witnesses it is connected to
              Tip N     the stream's last certified batch that witness N stores without a gap

            Exit codes:
               0  a quorum of witnesses is serving, with room on their disks and no damaged records
               2  no witness answered
              10  the witnesses refused this identity
              12  fewer than a quorum are serving like that
            """,
    };

    private static async Task<ExitCode> RunAsync(Session session)
    {
        await using Connection connection = Connection.OpenToAsk(session);
        WitnessHealth[] answers = await connection.Client.GetStatusAsync(session.Interrupted);
        connection.LearnNames(answers.SelectMany(answer => answer.Status?.Streams ?? []).Select(stream => stream.Publisher));
        StatusView view = new(connection.Cluster, answers, session.Now);
        if (session.IsJson)
        {
            view.Write(session.Json);
        }
        else
        {
            view.Show(Screen.Out);
        }

        return view.Code;
    }
}
