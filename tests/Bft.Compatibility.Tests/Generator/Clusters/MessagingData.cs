using System.Text;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using MQTTnet;
using MQTTnet.Protocol;

namespace Bft.Compatibility.Tests;

/// <summary>Uses the released messaging patterns and gateway, and saves what they store in topics and in files.</summary>
internal static class MessagingData
{
    public static async Task WriteAsync(ReleasedCluster cluster)
    {
        using ClusterFolder folder = cluster.Folder;
        cluster.Create("""  "group/mill": { publish: [client], read: ["*"] }""" + "\n");
        cluster.Start(0, 1, 2, 3);
        await folder.WhenServingAsync(cluster.Timeout);
        await UseLibraryAsync(cluster);
        await using GatewayProcess gateway = await GatewayProcess.StartAsync(cluster.Program, folder, cluster.Timeout);
        await UseGatewayAsync(cluster, gateway);
        await gateway.StopAsync();
        await cluster.WhenSettledAsync();
        await cluster.SaveAsync("messaging");
    }

    public static async Task UseLibraryAsync(ReleasedCluster cluster)
    {
        await EncryptAsync(cluster, keyNumber: 1);
        await EncryptAsync(cluster, keyNumber: 2);
        await using BftClient client = cluster.Folder.Connect();
        await using MessageBus bus = client.CreateBus();
        await PublishLargeAsync(cluster, bus);
        await FillTableAsync(cluster, bus);
        await RememberIdAsync(cluster, bus);
        for (int number = 0; number < ClusterContents.Jobs; number++)
        {
            await bus.PublishAsync("jobs", Text($"job {number}"), cancellationToken: cluster.Timeout);
        }

        await WorkAsync(cluster, bus, new ConsumeOptions { Group = "mill" });
        await WorkAsync(cluster, bus, new ConsumeOptions { Name = "alone" });
    }

    private static Message Text(string text) => new(Encoding.UTF8.GetBytes(text));

    private static async Task EncryptAsync(ReleasedCluster cluster, int keyNumber)
    {
        FixtureKeys.WriteEncryptionKey(cluster.Folder, keyNumber);
        await cluster.BftAsync("encryption-key", "--identity", "client");
        await using BftClient client = cluster.Folder.Connect();
        await using MessageBus bus = client.CreateBus();
        Message message = FixtureMessages.Create(new("secrets"), keyNumber);
        await bus.PublishAsync("secrets", message, new SendOptions { EncryptTo = ["client"] }, cluster.Timeout);
    }

    private static async Task PublishLargeAsync(ReleasedCluster cluster, MessageBus bus)
    {
        PublishedMessage plain = await bus.PublishLargeAsync("documents", new MemoryStream(ClusterContents.Document()));
        await ReceiptFile.AppendAsync(cluster.Folder.PathOf("document.receipt"), [plain.ToReceipt()], cluster.Timeout);
        await bus.PublishLargeAsync("documents", new MemoryStream(ClusterContents.Document()), new SendOptions { EncryptTo = ["client"] });
    }

    private static async Task FillTableAsync(ReleasedCluster cluster, MessageBus bus)
    {
        await bus.PutAsync("table", "replaced", Text("old"), cluster.Timeout);
        await bus.PutAsync("table", "replaced", Text("new"), cluster.Timeout);
        await bus.PutAsync("table", "deleted", Text("old"), cluster.Timeout);
        await bus.DeleteAsync("table", "deleted", cluster.Timeout);
    }

    private static async Task RememberIdAsync(ReleasedCluster cluster, MessageBus bus)
    {
        await bus.PublishAsync("payments", Text("pay 5"), new SendOptions { MsgId = "payment-1" }, cluster.Timeout);
        ReadOptions options = new() { CursorName = "ledger", DuplicateWindow = 100 };
        await foreach (ReceivedMessage message in bus.ReadAsync("payments", options, cluster.Timeout))
        {
            await message.AckAsync(cluster.Timeout);
            break;
        }
    }

    /// <summary>Finishes the first jobs, and stops after the next one has failed.</summary>
    private static async Task WorkAsync(ReleasedCluster cluster, MessageBus bus, ConsumeOptions options)
    {
        int finished = 0;
        await foreach (Job job in bus.ConsumeAsync("jobs", options, cluster.Timeout))
        {
            if (finished++ == ClusterContents.FinishedJobs)
            {
                await job.NakAsync(TimeSpan.FromMinutes(1));
                break;
            }

            await job.AckAsync(cluster.Timeout);
        }
    }

    /// <summary>Leaves a retained message, and a session, a shared subscription and a cursor that lack only "rates/usd".</summary>
    public static async Task UseGatewayAsync(ReleasedCluster cluster, GatewayProcess gateway)
    {
        using IMqttClient writer = (await gateway.ConnectAsync("writer")).Client;
        await writer.PublishStringAsync("rates/eur", "1.08", MqttQualityOfServiceLevel.AtLeastOnce, retain: true, cluster.Timeout);
        (string id, _) = await gateway.FirstEventAsync();
        (await gateway.Http.PostAsync("cursors/ledger", new StringContent(id), cluster.Timeout)).EnsureSuccessStatusCode();
        foreach ((string name, string filter) in new[] { ("reader", "rates/usd"), ("worker", "$share/desk/rates/#") })
        {
            using IMqttClient client = (await gateway.ConnectAsync(name)).Client;
            await client.SubscribeAsync(filter, MqttQualityOfServiceLevel.AtLeastOnce, cluster.Timeout);
            await client.DisconnectAsync();
        }

        await writer.PublishStringAsync("rates/usd", "1.00", MqttQualityOfServiceLevel.AtLeastOnce, retain: false, cluster.Timeout);
        await writer.DisconnectAsync();
    }
}
