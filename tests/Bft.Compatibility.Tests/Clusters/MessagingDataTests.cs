using System.Text.Json;
using System.Threading.Channels;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using MQTTnet;
using MQTTnet.Protocol;

namespace Bft.Compatibility.Tests;

/// <summary>Today's messaging library and gateway read what a release has stored in topics and in a client's folder.</summary>
public sealed class MessagingDataTests
{
    /// <summary>The parts share one cluster, because starting it takes longer than all of them.</summary>
    [Theory]
    [MemberData(nameof(Fixture.ReleasesWithClusters), MemberType = typeof(Fixture))]
    public async Task Messages_tables_progress_and_the_state_of_the_gateway_are_kept(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore("messaging");
        await cluster.StartWitnessesAsync();

        await AssertLibraryDataIsKeptAsync(cluster);
        await using GatewayProcess gateway = await GatewayProcess.StartAsync(Programs.Bft, cluster.Folder, cluster.Timeout);
        await AssertGatewayStateIsKeptAsync(cluster, gateway);
    }

    internal static async Task AssertLibraryDataIsKeptAsync(ProcessCluster cluster)
    {
        FixtureKeys.WriteEncryptionKey(cluster.Folder, 1);
        FixtureKeys.WriteEncryptionKey(cluster.Folder, 2);
        await using BftClient client = cluster.Folder.Connect();
        await using MessageBus bus = client.CreateBus();

        await AssertSecretsOpenAsync(cluster, bus);
        await AssertDocumentsAreWholeAsync(cluster, bus);
        await AssertTableHasLastValuesAsync(cluster, bus);
        await AssertIdIsRememberedAsync(cluster, bus);
        await AssertWorkResumesAsync(cluster, bus, new ConsumeOptions { Group = "mill" });
        await AssertWorkResumesAsync(cluster, bus, new ConsumeOptions { Name = "alone" });
    }

    /// <summary>The gateway keeps its sessions, shared subscriptions, cursors and retained messages.</summary>
    internal static async Task AssertGatewayStateIsKeptAsync(ProcessCluster cluster, GatewayProcess gateway)
    {
        Assert.Empty(Directory.GetFiles(cluster.Folder.Root, "*.damaged", SearchOption.AllDirectories));
        foreach (string name in new[] { "reader", "worker" })
        {
            (IMqttClient client, bool isSessionPresent, ChannelReader<string> missed) = await gateway.ConnectAsync(name);
            using IMqttClient closing = client;
            Assert.True(isSessionPresent);
            Assert.Equal("rates/usd 1.00", await missed.ReadAsync(cluster.Timeout));
        }

        Assert.Equal("1.00", JsonSerializer.Deserialize<JsonElement>((await gateway.FirstEventAsync()).Json).Text("payload"));
        (IMqttClient newcomer, _, ChannelReader<string> retained) = await gateway.ConnectAsync("newcomer");
        using IMqttClient closed = newcomer;
        await newcomer.SubscribeAsync("rates/#", MqttQualityOfServiceLevel.AtLeastOnce, cluster.Timeout);
        Assert.Equal("rates/eur 1.08", await retained.ReadAsync(cluster.Timeout));
    }

    /// <summary>The release encrypted one message for each of two keys. A new one is encrypted for the second.</summary>
    private static async Task AssertSecretsOpenAsync(ProcessCluster cluster, MessageBus bus)
    {
        await bus.PublishAsync("secrets", FixtureMessages.Create(new("secrets"), 3), new() { EncryptTo = ["client"] }, cluster.Timeout);
        Assert.Equal(FixtureMessages.Describe(new("secrets"), 1, 4), await ReadAsync(bus));

        await using BftClient client = cluster.Folder.Connect();
        string second = Directory.GetFiles(cluster.Folder.Root, "000002.key", SearchOption.AllDirectories).Single();
        string keys = Directory.CreateDirectory(cluster.Folder.PathOf("second-key"), UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute).FullName;
        File.Copy(second, Path.Combine(keys, "000002.key"));
        await using MessageBus withSecondKey = client.CreateBus(new BusOptions { KeyDirectory = keys });
        Assert.Equal([$"{MessageErrorKind.NotARecipient}", .. FixtureMessages.Describe(new("secrets"), 2, 4)], await ReadAsync(withSecondKey));

        async Task<List<string>> ReadAsync(MessageBus reader) => await reader.ReadAsync("secrets", null, cluster.Timeout).Take(3)
            .Select(one => one.Error is { } error ? $"{error.Kind}" : FixtureMessages.Describe(
                new Message(one.Payload) { Key = one.Key, Subject = one.Subject, ContentType = one.ContentType, Headers = one.Headers }))
            .ToListAsync(cluster.Timeout);
    }

    private static async Task AssertDocumentsAreWholeAsync(ProcessCluster cluster, MessageBus bus)
    {
        List<(bool IsLarge, bool IsEncrypted)> kinds = [];
        await foreach (ReceivedMessage document in bus.ReadAsync("documents", null, cluster.Timeout).Take(2))
        {
            using MemoryStream content = new();
            await using Stream parts = document.OpenRead();
            await parts.CopyToAsync(content, cluster.Timeout);
            Assert.Equal(ClusterContents.Document(), content.ToArray());
            kinds.Add((document.IsLarge, document.IsEncrypted));
        }

        Assert.Equal([(true, false), (true, true)], kinds);
        await File.WriteAllBytesAsync(cluster.Folder.PathOf("document.txt"), ClusterContents.Document(), cluster.Timeout);
        await cluster.RunAsync(Programs.Bft, ["verify", "document.receipt", "--payload", "document.txt"]);
    }

    private static async Task AssertTableHasLastValuesAsync(ProcessCluster cluster, MessageBus bus)
    {
        await using LastValueTable table = await bus.OpenTableAsync("table", cluster.Timeout);

        Assert.Equal(("new", 1), (table.Get("replaced")?.GetText(), table.Entries.Count));
    }

    private static async Task AssertIdIsRememberedAsync(ProcessCluster cluster, MessageBus bus)
    {
        await bus.PublishAsync("payments", new Message("pay 5"u8.ToArray()), new() { MsgId = "payment-1" }, cluster.Timeout);
        await bus.PublishAsync("payments", new Message("pay 6"u8.ToArray()), new() { MsgId = "payment-2" }, cluster.Timeout);

        ReadOptions options = new() { CursorName = "ledger", DuplicateWindow = 100 };
        Assert.Equal("pay 6", await bus.ReadAsync("payments", options, cluster.Timeout).Select(one => one.GetText()).FirstAsync(cluster.Timeout));
    }

    private static async Task AssertWorkResumesAsync(ProcessCluster cluster, MessageBus bus, ConsumeOptions options)
    {
        const int Failed = ClusterContents.FinishedJobs;
        SortedDictionary<string, int> deliveries = new(StringComparer.Ordinal);
        await foreach (Job job in bus.ConsumeAsync("jobs", options, cluster.Timeout).Take(ClusterContents.Jobs - Failed))
        {
            deliveries.Add(job.GetText(), job.DeliveryCount);
            await job.AckAsync(cluster.Timeout);
        }

        Assert.Equal(Enumerable.Range(Failed, ClusterContents.Jobs - Failed).Select(number => $"job {number}"), deliveries.Keys);
        Assert.Equal(2, deliveries[$"job {Failed}"]);
    }
}
