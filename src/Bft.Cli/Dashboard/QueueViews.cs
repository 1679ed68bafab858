using System.Text.Json.Nodes;
using Bft.Cli.Queues;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's AMQP queues.</summary>
internal static class QueueViews
{
    private const int GatewaysMax = 25;
    private const int RowsMax = 50;

    public static async Task<JsonObject> PageAsync(BftClient client, CancellationToken cancellationToken)
    {
        List<string> names = await GatewayReports.FindAsync(client, GatewaysMax + 1, cancellationToken);
        List<GatewayReport> reports = await GatewayReports.ReadAsync(client, names.Take(GatewaysMax), cancellationToken);
        return PageOf(reports, hasMoreGateways: names.Count > GatewaysMax);
    }

    /// <summary>The longest queues are chosen, but they keep their order, so that rows do not jump about.</summary>
    public static JsonObject PageOf(IReadOnlyList<GatewayReport> reports, bool hasMoreGateways) => new()
    {
        ["queues"] = reports.SelectMany(one => one.Report.Queues.Select(queue => (Of: one, Queue: queue))).Index()
            .OrderByDescending(row => row.Item.Queue.Ready + row.Item.Queue.Unacked).Take(RowsMax)
            .OrderBy(row => row.Index).Select(row => row.Item).Select(row => new JsonObject
            {
                ["gateway"] = PlainText.Escape(row.Of.Gateway),
                ["state"] = row.Of.State,
                ["vhost"] = PlainText.Escape(row.Queue.Vhost),
                ["name"] = PlainText.Escape(row.Queue.Name),
                ["ready"] = row.Queue.Ready,
                ["unacked"] = row.Queue.Unacked,
                ["consumers"] = row.Queue.Consumers,
            }).ToJson(),
        ["remarks"] = reports.SelectMany(one => one.Remarks()).Select(PlainText.Escape).ToJson(),
        ["hasMore"] = hasMoreGateways || reports.Sum(one => one.Report.Queues.Count) > RowsMax,
    };
}
