using Bft.Cli.Tests.Support;
using Bft.Gateway.Tests;
using MQTTnet.Packets;

namespace Bft.Cli.Tests.Gateway;

public sealed class GatewayFaultTests
{
    [ProgramFact("curl")]
    [Trait("Category", "Long")]
    public async Task Killing_the_gateway_and_a_witness_loses_nothing_and_without_a_quorum_only_pings_are_answered()
    {
        int confirmed = TestRun.Size(6000, 19_000);
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2, 3);
        using TestGateway gateway = await new TestGateway(cluster, "--topic", "t").StartAsync();
        HashSet<string> acknowledged = [], delivered = [];
        using (RawMqtt reader = await RawMqtt.ConnectAsync(gateway, "reader", isDurable: true), writer = await RawMqtt.ConnectAsync(gateway, "writer"))
        {
            await reader.SubscribeAsync("t");
            for (int i = 1; i <= confirmed + 1000; i++)
            {
                await writer.SendAsync(RawMqtt.Publish("t", $"{i}", i));
                if (i > 1000)
                {
                    acknowledged.Add($"{(await writer.ReadAsync<MqttPubAckPacket>()).PacketIdentifier}");
                }

                await (i > 5000 ? TakeAsync(reader) : Task.CompletedTask);
            }

            await Task.WhenAll(gateway.KillAsync(), BftProcess.ShellAsync($"kill -9 {cluster.Witness(3).Id}"));
        }

        await gateway.StartAsync();
        using RawMqtt back = await RawMqtt.ConnectAsync(gateway, "reader", isDurable: true), late = await RawMqtt.ConnectAsync(gateway, "writer");
        while (!delivered.Contains($"{confirmed}"))
        {
            await TakeAsync(back);
        }

        Assert.Equal(confirmed, acknowledged.Count);
        Assert.Subset(delivered, acknowledged);

        await BftProcess.ShellAsync($"kill -9 {cluster.Witness(2).Id}");
        await cluster.Witness(2).EndAsync();
        await late.SendAsync(RawMqtt.Publish("t", "waits"));
        Assert.Contains("\"status\":504", await gateway.ShellAsync("curl -s -d x localhost:$HTTP/topics/t?timeout=2s"), StringComparison.Ordinal);
        await late.SendAsync(MqttPingReqPacket.Instance);
        await late.ReadAsync<MqttPingRespPacket>();
        await cluster.StartAsync(2, 3);
        await late.ReadAsync<MqttPubAckPacket>();

        gateway.Process.Terminate();
        BftResult result = await gateway.Process.EndAsync();
        Assert.Equal((0, ""), (result.ExitCode, result.Error));
        Assert.Contains("warning[728]: Witness 2 is unavailable", result.Output, StringComparison.Ordinal);

        async Task TakeAsync(RawMqtt reader)
        {
            MqttPublishPacket message = await reader.ReadAsync<MqttPublishPacket>();
            delivered.Add(RawMqtt.TextOf(message));
            await reader.AckAsync(message);
        }
    }
}
