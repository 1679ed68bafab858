using RabbitMQ.Client;

namespace Bft.Compatibility.Tests;

/// <summary>Writes a gateway whose whole state is in its topic, and one that has its inbox's progress in its file.</summary>
internal static class StandbyData
{
    public static async Task WriteAsync(ReleasedCluster cluster)
    {
        foreach (string key in new[] { "broker", "bob" })
        {
            await cluster.RunAsAsync("admin", $"topic add amqp-{key} --publish {key} --read {key} --until-done {key}");
            await cluster.RunAsAsync("alice", $"send {key} read");
            await cluster.RunAsAsync("alice", $"send {key} unread");
            await using GatewayProcess plain =
                await AmqpGateway.StartAsync(cluster.Program, cluster.Folder, key, cluster.Timeout);
            await plain.TakeMailAsync();
            await plain.StopAsync();
        }

        // This start moves the file into the topic.
        await using GatewayProcess gateway =
            await AmqpGateway.StartAsync(cluster.Program, cluster.Folder, "broker", cluster.Timeout, "--standby");
        await MessagingData.UseGatewayAsync(cluster, gateway);
        await using IConnection connection = await AmqpGateway.ConnectAsync(gateway, cluster.Timeout);
        await AmqpData.WriteAsync(connection, cluster.Timeout);
        await gateway.StopAsync();
    }
}
