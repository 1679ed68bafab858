using System.CommandLine;
using System.Net;
using Bft.Cli.Clusters;
using Bft.Configuration;
using Bft.ServiceDefaults;
using Bft.Storage;

namespace Bft.Cli.Dashboard;

/// <summary>`bft dashboard`: serves a web page about the cluster on loopback.</summary>
internal static class DashboardCommand
{
    private static readonly TimeSpan WatchInterval = TimeSpan.FromSeconds(1);

    public static Option<int?> Port { get; } = new("--port")
    {
        HelpName = "PORT",
        Description = $"The port on 127.0.0.1 for the dashboard; 0 takes any free one. Default: {DashboardServer.DefaultPort}, or a free one if that is taken.",
    };

    public static Option<bool> AnyLocalUser { get; } = new(PeerLogin.Option)
    {
        Description = "Let every user of this machine use this identity's rights without a password, and not only you and root.",
    };

    public static Command Create() => new Subcommand(
        "dashboard", "Show the cluster, its topics and its proofs in a web browser.", RunAsync)
    {
        Takes = [Options.Cluster, Options.Identity, Port, AnyLocalUser, .. HostOptions.OfClient],
        Examples = """
            Examples:
              bft dashboard --cluster cluster/cluster.yaml
              bft demo --dashboard

            This command is the verifying client: it holds the key and checks every message and proof, and the browser only
            shows the result. It listens on 127.0.0.1, and answers only you and root. To see it from another machine, use
            `ssh -L`. When cluster.yaml or the key file changes, the dashboard reads both again.
            """,
    };

    /// <exception cref="CommandException">The value is not a port.</exception>
    public static int? PortOf(Session session) => session.Get(Port) is var port && port is null or (>= 0 and <= IPEndPoint.MaxPort)
        ? port
        : throw new CommandException(ExitCode.Usage, "--port must be from 0 to 65535.");

    /// <summary>Prints the address, and waits for the signal that is the normal end of a dashboard.</summary>
    public static async Task AnnounceAndWaitAsync(Session session, DashboardServer server)
    {
        session.Answer($"The dashboard is at {server.Address}");
        session.Event(new DashboardEvent(server.Address.ToString()));
        session.Note("Press Ctrl-C to stop.");
        await session.Time.PauseAsync(Timeout.InfiniteTimeSpan, session.Interrupted);
    }

    private static async Task RunAsync(Session session)
    {
        int? port = PortOf(session);
        ClusterFolder folder = ClusterFolder.Of(session);
        string[] files = [folder.ClusterFilePath, ClusterFile.ChainPathOf(folder.ClusterFilePath)];
        FileWatch cluster = new(files);
        Connection connection = Open(session);
        try
        {
            await using DashboardServer server =
                await DashboardServer.StartAsync(connection.Client, session.Time, port, session.Get(AnyLocalUser));
            Task waiting = AnnounceAndWaitAsync(session, server);
            while (!await waiting.EndsWithinAsync(WatchInterval, session.Time))
            {
                // Both are asked each time, so that files that change together cause one reload.
                if ((cluster.HasChanged() | connection.KeyWatch!.HasChanged()) && TryOpenAgain(session, files) is { } next)
                {
                    await using Connection previous = connection;
                    connection = next;
                    await server.UseAsync(next.Client);
                    session.Note("Reloaded cluster.yaml and the key file.");
                }
            }

            await waiting;
        }
        finally
        {
            await connection.DisposeAsync();
        }
    }

    private static Connection Open(Session session) =>
        Connection.Open(session, StatusHistory.AnswerTime, reloads: false, watchesKey: true);

    private static Connection? TryOpenAgain(Session session, string[] files)
    {
        try
        {
            SettingsFile.ThrowIfPipe(files);
            return Open(session);
        }
        catch (Exception error) when (Failures.Of(error) is (not ExitCode.Bug, string message))
        {
            Session.Warn($"The reload failed, so the previous cluster.yaml and key still apply: {message}");
            return null;
        }
    }
}
