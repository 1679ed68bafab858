using System.CommandLine;
using Bft.Cli.Dashboard;
using Bft.Cli.Files;

namespace Bft.Cli.Demo;

/// <summary>`bft demo`: the whole thing on this machine, with real processes and real lies.</summary>
internal static class DemoCommand
{
    private static readonly Option<string?> Input = new("--input")
    {
        HelpName = "FILE",
        Description = "Publish the lines of this file. Default: a bundled sample of 12,000 lines.",
    };

    private static readonly Option<bool> Keep = new("--keep")
    {
        Description = "Keep the demo's directory with its keys, journals and evidence.",
    };

    private static readonly Option<bool> WithDashboard = new("--dashboard")
    {
        Description = "Instead of the tour, keep the cluster running under light load, and serve its dashboard until Ctrl-C.",
    };

    public static Command Create() => new Subcommand(
        "demo", "Run a local four-witness cluster through a crash, forgeries, a faulty publisher and a new witness.", RunAsync)
    {
        Takes = [Input, Keep, WithDashboard, DashboardCommand.Port],
        Examples = """
            Examples:
              bft demo
              bft demo --dashboard
              bft demo --input /var/log/syslog --keep

            The demo starts four witness processes on free ports of 127.0.0.1, with their data in a temporary
            directory. It stops them at the end, and deletes the directory unless you pass --keep.
            """,
    };

    private static async Task RunAsync(Session session)
    {
        CommandException.ThrowIf(
            session.Get(WithDashboard) ? session.Has(Input) : session.Has(DashboardCommand.Port),
            "--port needs --dashboard, and --input cannot be used with it.");
        if (session.Get(WithDashboard))
        {
            int? port = DashboardCommand.PortOf(session);
            await using DemoCluster live = new(session.Get(Keep), session.Time);
            await new DemoDashboard(session, live).RunAsync(port);
            return;
        }

        string input = session.Get(Input) ?? Path.Combine(AppContext.BaseDirectory, "samples", "rates.log");
        InputFile.CheckExists(input, "the input file");
        CommandException.ThrowIf(
            new FileInfo(input).Length == 0, $"{input} is empty. Pass a file with at least one line to --input.");
        await using DemoCluster cluster = new(session.Get(Keep), session.Time);
        await new DemoScript(session, cluster, input, session.Get(Keep)).RunAsync();
    }
}
