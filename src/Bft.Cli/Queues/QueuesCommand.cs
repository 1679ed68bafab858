using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>`bft queues`: shows the AMQP queues that the gateways report.</summary>
internal static class QueuesCommand
{
    private static readonly Argument<string?> GatewayName = new("GATEWAY")
    {
        Description = "Show only the gateway whose key has this name. Default: all that this identity may see.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    public static Command Create() => new Subcommand(
        "queues", "List the gateways' AMQP queues, with their messages and consumers.", RunAsync)
    {
        Takes =
        [
            GatewayName, Options.Cluster, Options.Identity, Connection.AnswerTime, .. HostOptions.OfClient,
            ImportCommand.Create(), PurgeCommand.Create(), PurgeCommand.CreateRemove(),
        ],
        Examples = """
            Examples:
              bft queues
              bft queues gateway --json
              watch bft queues

            Ready messages wait for a consumer. Unacked ones were delivered and are not yet settled. The figures come
            from the report that each gateway publishes in the topic gateway-status/NAME when they change.

            A gateway is marked as stopped after a clean stop, and as overdue if it has queues and has not reported for
            two minutes. Its last figures are still shown. For a consumer group, use `bft group show`.
            """,
    };

    private static async Task RunAsync(Session session)
    {
        CommandException.ThrowIf(session.Get(GatewayName) is "", "the gateway's name must not be empty.");
        await using Connection connection = Connection.OpenToAsk(session);
        BftClient client = connection.Client;

        // Other commands have a subcommand list, but here that word may be a gateway's name.
        bool isList = session.Get(GatewayName) is "list" && !connection.MayBeTrue(cluster => cluster.ClientNamed("list", client.Identity) is not null);
        string? only = session.Get(GatewayName) is { } name && !isList ? FullNameOf(connection, name) : null;
        List<string> gateways = only is null
            ? await GatewayReports.FindAsync(client, int.MaxValue, session.Interrupted)
            : [only];
        List<GatewayReport> reports = await BusConnection.CallAsync(
            session, connection, session.Get(Connection.AnswerTime),
            stop => GatewayReports.ReadAsync(client, session.Time, gateways, stop),
            "the gateways' reports could not be read", "The queues are unknown.");
        if (reports.Count > 0)
        {
            Show(session, reports);
        }
        else if (only is null)
        {
            session.Say("No gateway that this identity may see has reported queues. `bft gateway --amqp` serves them.");
            session.Say("A gateway's own key and its admins may see its queues, so try --identity admin.");
        }
        else
        {
            session.Say($"The gateway '{only}' has no report. Only a gateway that serves AMQP or TLS publishes one.");
        }
    }

    private static string FullNameOf(Connection connection, string name)
    {
        ClientEntry? Find(ClusterFile cluster) => cluster.ClientNamed(name, connection.Client.Identity);
        CommandException.ThrowIf(
            !connection.MayBeTrue(cluster => Find(cluster) is not null),
            name is "import" or "purge" or "remove"
                ? $"`bft queues {name}` needs an argument. Try: bft queues {name} --help"
                : $"no client has the name '{name}'. Without a name, `bft queues` lists all gateways.");
        string full = Find(connection.Cluster)?.Name ?? name;
        _ = connection.ReadableTopic(BuiltInTopics.GatewayStatus + full);
        return full;
    }

    private static void Show(Session session, List<GatewayReport> reports)
    {
        TextTable table = new("Gateway", "Virtual host", "Queue", ">Ready", ">Unacked", ">Consumers");
        foreach (GatewayReport one in reports)
        {
            string gateway = one.State == GatewayReport.Running ? one.Gateway : $"{one.Gateway} ({one.State})";
            WriteEvents(session, one);
            foreach (QueueFigures queue in one.Report.Queues)
            {
                table.Add(
                    gateway, queue.Vhost, queue.Name, Amounts.Number(queue.Ready), Amounts.Number(queue.Unacked),
                    Amounts.Number(queue.Consumers));
            }
        }

        if (reports.Exists(one => one.Report.Queues.Count > 0))
        {
            table.Show(session, "");
        }

        foreach (string remark in reports.SelectMany(one => one.Remarks()))
        {
            session.Answer(remark);
        }
    }

    private static void WriteEvents(Session session, GatewayReport one)
    {
        session.Event(new GatewayEvent(
            one.Gateway, one.State, one.Report.Time.UtcDateTime, one.Report.Queues.Count, one.Report.Omitted));
        foreach (QueueFigures queue in one.Report.Queues)
        {
            session.Event(new QueueEvent(
                one.Gateway, one.State, queue.Vhost, queue.Name, queue.Durable, queue.Ready, queue.Unacked, queue.Consumers));
        }
    }
}
