using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Gateways;
using Bft.Cli.Monitoring;

namespace Bft.Cli.Doctor;

/// <summary>`bft doctor`: says what is wrong with a cluster, and what to do.</summary>
internal static class DoctorCommand
{
    private static readonly Option<TimeSpan?> Lag = Options.Time("--lag", "Report a group when a job that is due has waited for this long. Default: 1h.");

    private static readonly Option<TimeSpan?> Hold =
        Options.Time("--hold", "Report a consumer for which a topic has kept a message for this long. Default: 2d.");

    private static readonly Option<string?> Metrics = new("--metrics")
    {
        HelpName = "IP:PORT",
        Description = "Keep checking, and serve the findings and the groups' lag to Prometheus on this address, without TLS or "
            + "authentication. The metrics name groups and topics.",
    };

    public static Command Create() => new Subcommand("doctor", "Check the cluster, and say what to do about each problem.", RunAsync)
    {
        Takes = [Options.Cluster, Options.Identity, Lag, Hold, Metrics, Connection.AnswerTime, .. HostOptions.OfClient],
        Examples = """
            Examples:
              bft doctor
              bft doctor --identity admin --lag 10m --json
              bft doctor --identity admin --metrics 127.0.0.1:9465

            It checks the witnesses with their releases, clocks and disks, and the orders, groups, gateways and rights. It sees
            only what this identity may see, and it changes nothing. docs/troubleshooting.md explains each finding.

            Exit codes:
               0  nothing is wrong
               2  no witness answered
              10  the witnesses refused this identity
              12  fewer than a quorum of witnesses are serving
              18  a quorum is serving, but something else is wrong
            """,
    };

    public static void Print(Session session, Finding finding)
    {
        session.Event(finding);
        session.Answer($"✗ {finding.Problem} [{finding.Kind}]\n  {finding.Advice}\n");
    }

    private static async Task<ExitCode> RunAsync(Session session)
    {
        await using Connection connection = Connection.OpenToAsk(session);
        AgeLimits limits = new(session.Get(Lag) ?? AgeLimits.Usual.Lag, session.Get(Hold) ?? AgeLimits.Usual.Hold);
        if (GatewayCommand.AddressOf(session, Metrics) is { } address)
        {
            await DoctorWatch.RunAsync(session, connection, limits, address);
            return ExitCode.Ok;
        }

        Checkup checkup = await Checkup.RunAsync(connection.Client, limits, session.Interrupted);
        foreach (Finding finding in checkup.Findings)
        {
            Print(session, finding);
        }

        CheckupEvent summary = checkup.Summary;
        session.Event(summary);
        string verdict = summary.Findings switch { 0 => "✓ Nothing is wrong.", 1 => "There is 1 finding.", int count => $"There are {count} findings." };
        session.Say($"{verdict} Checked as {connection.IdentityName}: witnesses {summary.Witnesses}, topics {summary.Topics}, "
            + $"groups {summary.Groups}, gateways {summary.Gateways}.");

        ExitCode code = new StatusView(connection.Cluster, checkup.Witnesses, session.Now).Code;
        return code == ExitCode.Ok && summary.Findings > 0 ? ExitCode.Findings : code;
    }
}
