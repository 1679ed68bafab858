using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Queues;
using Bft.Client;
using Bft.Configuration;
using Bft.Gateway.Amqp;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's AMQP queues.</summary>
internal static class QueueViews
{
    private const int GatewaysMax = 25;
    private const int RowsMax = 50;

    public static async Task<QueuesAnswer> PageAsync(BftClient client, TimeProvider time, CancellationToken cancellationToken)
    {
        List<string> names = await GatewayReports.FindAsync(client, GatewaysMax + 1, cancellationToken);
        List<GatewayReport> reports = await GatewayReports.ReadAsync(client, time, names.Take(GatewaysMax), cancellationToken);
        return PageOf(reports, hasMoreGateways: names.Count > GatewaysMax);
    }

    public static async Task<Answer> OneAsync(
        BftClient client, TimeProvider time, string gateway, string vhost, string name, CancellationToken cancellationToken)
    {
        ClusterFile cluster = await DirectoryViews.PresentAsync(client, cancellationToken);
        string topic = BuiltInTopics.GatewayStatus + gateway;
        bool mayRead = Topic.WhyIllegal(topic) is null && cluster.MayRead(new Topic(topic), client.Identity);
        if (!mayRead || await GatewayReports.ReadAsync(client, time, [gateway], cancellationToken) is not [var report])
        {
            return Missing($"No gateway named “{gateway}” has a report that this identity may read.");
        }

        if (report.Report.Queues.FirstOrDefault(one => one.Vhost == vhost && one.Name == name) is not { } queue)
        {
            string sentence = $"The gateway “{gateway}” reports no queue named “{name}” in the virtual host “{vhost}”.";
            return Missing(string.Join(' ', report.Remarks().Prepend(sentence)));
        }

        return ViewOf(report, queue) with
        {
            AgeSeconds = (report.ReadAt - report.Report.Time).TotalSeconds,
            Remarks = report.Remarks().Select(PlainText.Escape),
        };

        static MissingAnswer Missing(string sentence) => new(PlainText.Escape(sentence));
    }

    /// <summary>The longest queues are chosen, but they keep their order, so that rows do not jump about.</summary>
    public static QueuesAnswer PageOf(IReadOnlyList<GatewayReport> reports, bool hasMoreGateways) => new(
        Queues: reports.SelectMany(one => one.Report.Queues.Select(queue => (Of: one, Queue: queue))).Index()
            .OrderByDescending(row => row.Item.Queue.Ready + row.Item.Queue.Unacked).Take(RowsMax)
            .OrderBy(row => row.Index).Select(row => ViewOf(row.Item.Of, row.Item.Queue)),
        Remarks: reports.SelectMany(one => one.Remarks()).Select(PlainText.Escape),
        HasMore: hasMoreGateways || reports.Sum(one => one.Report.Queues.Count) > RowsMax);

    private static QueueAnswer ViewOf(GatewayReport report, QueueFigures queue) => new(
        Gateway: PlainText.Escape(report.Gateway),
        State: report.State,
        Vhost: PlainText.Escape(queue.Vhost),
        Name: PlainText.Escape(queue.Name),
        Exact: new ExactQueueName(queue.Name, queue.Vhost, report.Gateway),
        IsDurable: queue.Durable,
        Ready: queue.Ready,
        Unacked: queue.Unacked,
        Consumers: queue.Consumers);
}
