using Bft.Configuration;
using Bft.Protocol.Model;
using MQTTnet.Packets;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class ClusterReloadTests(GatewayCluster cluster)
{
    private string Text => File.ReadAllText(cluster.Witnesses.ClusterFilePath);

    [Fact]
    public async Task A_connected_client_gets_a_new_topic_and_a_new_name_without_a_restart()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [new Topic("granted-*")] });
        await gateway.StopAsync();
        await gateway.StartAsync(Barring("granted-late"));
        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync("#");
        await gateway.PublishAsOtherAsync("granted-late", Of("", "news"));

        gateway.Client.Reload(ClusterFile.Parse(Text.Replace("other", "renamed", StringComparison.Ordinal), "cluster.yaml"));

        MqttPublishPacket packet = await reader.ReadAsync<MqttPublishPacket>();
        Assert.Equal("granted-late", packet.Topic);
        Assert.Equal("renamed"u8.ToArray(), Assert.Single(packet.UserProperties).ValueBuffer.ToArray());
    }

    [Fact]
    public async Task A_right_that_returns_does_not_overwrite_the_state_that_was_not_loaded()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        using (RawMqtt writer = await gateway.ConnectAsync("writer"))
        {
            await writer.SendAsync(gateway.Packet("door", "open", isRetained: true));
            await writer.ReadAsync<MqttPubAckPacket>();
        }

        await gateway.StopAsync();
        await gateway.StartAsync(Barring(gateway.Name));
        gateway.Client.Reload(ClusterFile.Parse(Text, "cluster.yaml"));
        await gateway.LogsAsync("Restart the gateway");
        await gateway.RestartAsync();

        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync("#");
        Assert.Equal(["open"], await reader.TakeAsync(1));
    }

    private ClusterFile Barring(string topic) =>
        ClusterFile.Parse($"{Text}  {topic}: {{publish: ['*'], read: [other]}}\n", "cluster.yaml");
}
