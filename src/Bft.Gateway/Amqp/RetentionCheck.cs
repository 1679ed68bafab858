using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;

namespace Bft.Gateway.Amqp;

/// <summary>Finds the virtual hosts whose topic's retention can delete messages that still wait in a queue.</summary>
internal sealed class RetentionCheck(BftClient client, GatewayOptions options, Monitoring monitoring)
{
    private string[] _logged = [];

    /// <summary>Returns sentences for each of them, with the command that mends it.</summary>
    public static IEnumerable<string> Risks(BftClient client, GatewayOptions options)
    {
        ClusterFile cluster = client.Cluster;

        // A key that may not read a topic has no queues in it.
        return options.Amqp is null || cluster.NameOf(client.Identity) is not { } name ? [] : options.VirtualHosts
            .Where(host => cluster.MayRead(host.Topic, client.Identity))
            .Select(host => cluster.RulesOf(host.Topic).WhyAtRisk(name))
            .OfType<string>();
    }

    /// <summary>Call it before the gateway claims its state, so that a refused process displaces no other.</summary>
    /// <exception cref="PolicyException">There is such a virtual host, and the risk was not accepted.</exception>
    public static void Require(BftClient client, GatewayOptions options)
    {
        if (!options.AllowsRetentionLoss && Risks(client, options).ToArray() is [_, ..] risks)
        {
            throw new PolicyException(
                $"{string.Join('\n', risks)} To accept that risk, start the gateway with --allow-retention-loss.");
        }
    }

    /// <summary>Logs each risk once. It was accepted at the start, or an admin has caused it since. Hold the state's lock.</summary>
    public void Warn()
    {
        string[] risks = [.. Risks(client, options)];
        foreach (string risk in risks.Except(_logged, StringComparer.Ordinal))
        {
            monitoring.Log.QueuesAtRisk(risk);
        }

        _logged = risks;
    }
}
