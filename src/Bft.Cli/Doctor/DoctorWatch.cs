using System.Net;
using Bft.Cli.Clusters;
using Bft.ServiceDefaults;
using Microsoft.AspNetCore.Builder;

namespace Bft.Cli.Doctor;

/// <summary>`bft doctor --metrics`: repeats the checkup, serves it to Prometheus, and prints each finding when it appears.</summary>
internal static class DoctorWatch
{
    private static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(10);

    /// <summary>A slow checkup is followed by a long pause, so that it does not load a large cluster.</summary>
    private const int PauseFactor = 4;

    private const int SeriesMax = 20_000;

    public static async Task RunAsync(Session session, Connection connection, AgeLimits limits, IPEndPoint address)
    {
        using CheckupGauges gauges = new();
        using TelemetryExport? telemetry =
            TelemetryExport.Start("bft-doctor", null, gauges.Meter, isScraped: true, collector: null, seriesMax: SeriesMax);
        try
        {
            await using WebApplication? server = await MetricsServer.StartAsync(
                address, telemetry, () => new Probe(IsAlive: true, gauges.HasCheckup, gauges.HasCheckup ? "ready" : "starting"));
            session.Say($"The metrics are at {server!.Urls.First()}/metrics. Press Ctrl-C to stop.");
            await RepeatAsync(session, connection, limits, gauges);
        }
        catch (MetricsAddressException error)
        {
            throw new CommandException(ExitCode.Machine, error.Message);
        }
        catch (OperationCanceledException) when (session.Interrupted.IsCancellationRequested)
        {
            // That is how it ends.
        }
    }

    private static async Task RepeatAsync(Session session, Connection connection, AgeLimits limits, CheckupGauges gauges)
    {
        for (HashSet<(string, string)> known = []; ;)
        {
            long begun = session.Time.GetTimestamp();
            Checkup checkup = await Checkup.RunAsync(connection.Client, limits, session.Interrupted);
            gauges.Show(checkup, session.Now);
            foreach (Finding finding in checkup.Findings.Where(finding => !known.Contains((finding.Kind, finding.Subject))))
            {
                DoctorCommand.Print(session, finding);
            }

            known = [.. checkup.Findings.Select(finding => (finding.Kind, finding.Subject))];
            await Task.Delay(PauseMin + (session.Time.GetElapsedTime(begun) * PauseFactor), session.Time, session.Interrupted);
        }
    }
}
