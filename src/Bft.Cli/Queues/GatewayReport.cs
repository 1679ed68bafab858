using Bft.Cli.Output;
using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>The newest report of a gateway, and how far its figures still hold.</summary>
/// <param name="Gateway">The name of the gateway's key.</param>
/// <param name="Report">What the gateway has published.</param>
/// <param name="ReadAt">When this machine read the report.</param>
internal sealed record GatewayReport(string Gateway, QueueReport Report, DateTimeOffset ReadAt)
{
    public const string Running = "running";
    public const string Stopped = "stopped";
    public const string Overdue = "overdue";

    public string State
    {
        get
        {
            if (!Report.Running)
            {
                return Stopped;
            }

            // A gateway without queues does not repeat its report. The second interval allows for clocks that differ.
            bool repeats = Report.Queues.Count > 0 || Report.Omitted > 0;
            return repeats && ReadAt - Report.Time > 2 * QueueReport.Interval ? Overdue : Running;
        }
    }

    /// <summary>Returns null if the bytes are no report.</summary>
    public static GatewayReport? TryParse(string gateway, ReadOnlySpan<byte> json, DateTimeOffset readAt) =>
        QueueReport.TryParse(json) is { } report ? new(gateway, report, readAt) : null;

    /// <summary>Returns the sentences that a reader needs beside the figures. They are not escaped.</summary>
    public IEnumerable<string> Remarks()
    {
        string age = Amounts.Age(Report.Time, ReadAt);
        if (State == Stopped)
        {
            yield return $"The gateway '{Gateway}' stopped {age} ago.";
        }
        else if (State == Overdue)
        {
            yield return $"The gateway '{Gateway}' last reported {age} ago. It may have crashed or lost the witnesses.";
        }

        if (Report.Omitted > 0)
        {
            yield return $"The report of '{Gateway}' has no room for {Amounts.Number(Report.Omitted)} of its "
                + "shortest queues.";
        }
        else if (Report.Queues.Count == 0)
        {
            yield return $"The gateway '{Gateway}' has reported no queues.";
        }
    }
}
