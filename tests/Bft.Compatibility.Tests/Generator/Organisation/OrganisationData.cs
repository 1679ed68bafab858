using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using MQTTnet;
using RabbitMQ.Client;

namespace Bft.Compatibility.Tests;

/// <summary>Writes what came with 0.3.0 into one cluster, so that its test has to start the witnesses only once.</summary>
internal static class OrganisationData
{
    public static async Task WriteAsync(ReleasedCluster cluster)
    {
        using ClusterFolder folder = cluster.Folder;
        cluster.Create($$"""
              "group/mill": { publish: [client], read: ["*"] }
              "rates": { publish: ["*"], read: ["*"] }
              "status": { publish: ["*"], read: ["*"] }
              "amqp-*": { publish: ["*"], read: ["*"] }
            organisations:
              - name: acme
                admins: ["{{FixtureKeys.KeyOf("admin")}}"]
                topics: ["acme/*"]
                clientsMax: 50
                topicsMax: 60
                weight: 2
                messagesPerSecond: 100000
                bytesPerSecond: 100000000
                retainBytes: 1000000000

            """);
        Acme.WriteKeys(folder);

        // With large segments the only checkpoint is the one below, so records lie both in it and after it.
        cluster.SegmentBytes = 64 << 20;
        cluster.Start(0, 1, 2, 3);
        await folder.WhenServingAsync(cluster.Timeout);
        await DirectoryData.AddRotateAndPurgeAsync(cluster);
        await ReleaseAsync(cluster, Acme.Released[0]);
        await ProposeAndApproveAsync(cluster);
        await cluster.WhenSettledAsync();
        await cluster.StopAsync(0, 1, 2, 3);
        foreach (int index in ClusterFolder.Witnesses)
        {
            StoppedWitness.WriteCheckpointWithPages(folder, index);
        }

        cluster.Start(0, 1, 2, 3);
        await folder.WhenServingAsync(cluster.Timeout);
        await cluster.BftAsync("committee", "cancel", "change.bft", "--index", "2");
        await ReleaseAsync(cluster, Acme.Released[1]);
        await ExportWithOmissionAsync(cluster);
        await MessagingData.UseLibraryAsync(cluster);
        await JobData.WriteAsync(cluster);
        await DirectoryData.RemoveAsync(cluster);
        await StopGatewayAsync(cluster);
        await CrashGatewayAsync(cluster);
        await cluster.WhenSettledAsync();
        StoredStream[] streams = StoredStream.ListedIn((await folder.WhenServingAsync(cluster.Timeout))[0]);
        File.WriteAllLines(folder.PathOf("streams.txt"), streams.Select(stream => $"{stream}"));
        await cluster.SaveAsync("organisation");
    }

    /// <summary>The second publisher claims the stream that the first has released, and releases it again.</summary>
    private static async Task ReleaseAsync(ReleasedCluster cluster, Topic topic)
    {
        await PublishAsync(cluster, topic, 0, new() { KeepJournal = false });
        await PublishAsync(cluster, topic, 1, new() { KeepJournal = false });
    }

    private static async Task ProposeAndApproveAsync(ReleasedCluster cluster)
    {
        PublicKey rotated = FixtureKeys.KeyOf(FixtureKeys.Rotated);
        await cluster.BftAsync("committee", "propose", "--rotate", $"1={rotated}", "--identity", "client");
        await cluster.BftAsync("committee", "approve", "change.bft", "--index", "0", "--urgent", "--yes");
    }

    /// <summary>Leaves the second of three linked streams out. Such an export is valid only if it says so.</summary>
    private static async Task ExportWithOmissionAsync(ReleasedCluster cluster)
    {
        Topic topic = new("linked");
        PublisherOptions options = new() { KeepJournal = false, ReuseStreams = false };
        await PublishAsync(cluster, topic, 0, options);
        PublishedMessage omitted = await PublishAsync(cluster, topic, 1, options);
        await PublishAsync(cluster, topic, 2, options);

        Cursor start = new(topic);
        start.Set(omitted.Batch.Header.Id, new CursorPosition(omitted.Sequence.Following));
        await using BftClient client = cluster.Folder.Connect();
        await using FileStream file = File.Create(cluster.Folder.PathOf("linked.export"));
        await new TopicExport(client).WriteAsync(topic.Name, file, new() { StartAt = start }, cluster.Timeout);
    }

    private static async Task<PublishedMessage> PublishAsync(
        ReleasedCluster cluster, Topic topic, int number, PublisherOptions options)
    {
        await using BftClient client = cluster.Folder.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic, options, cluster.Timeout);
        PublishedMessage published = await publisher.PublishAsync(FixtureMessages.Create(topic, number), cluster.Timeout);
        await cluster.WhenSettledAsync();
        return published;
    }

    private static async Task StopGatewayAsync(ReleasedCluster cluster)
    {
        await using GatewayProcess gateway =
            await AmqpGateway.StartAsync(cluster.Program, cluster.Folder, "client", cluster.Timeout);
        await MessagingData.UseGatewayAsync(cluster, gateway);

        // The delay keeps the will in the gateway's file when it stops.
        using IMqttClient device = new MqttClientFactory().CreateMqttClient();
        MqttClientOptions options = new MqttClientOptionsBuilder()
            .WithTcpServer("127.0.0.1", gateway.MqttPort).WithClientId("device").WithSessionExpiryInterval(uint.MaxValue)
            .WithWillTopic("status/device").WithWillPayload("offline").WithWillDelayInterval(3600).Build();
        await device.ConnectAsync(options, cluster.Timeout);

        await using IConnection connection = await AmqpGateway.ConnectAsync(gateway, cluster.Timeout);
        await AmqpData.WriteAsync(connection, cluster.Timeout);
        await gateway.StopAsync();
    }

    private static async Task CrashGatewayAsync(ReleasedCluster cluster)
    {
        GatewayProcess gateway = await AmqpGateway.StartAsync(cluster.Program, cluster.Folder, "broker", cluster.Timeout);
        await using IConnection connection = await AmqpGateway.ConnectAsync(gateway, cluster.Timeout);
        await AmqpData.WriteAsync(connection, cluster.Timeout);
        await Task.Delay(5000, cluster.Timeout); // Acks are saved within a second, and AMQP does not confirm them.
        await gateway.DisposeAsync();
    }
}
