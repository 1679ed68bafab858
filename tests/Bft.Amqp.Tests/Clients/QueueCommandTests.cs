using System.Text.Json;
using Bft.Amqp.Tests.Failures;
using RabbitMQ.Client;

namespace Bft.Amqp.Tests.Clients;

[Trait("Category", "CI")]
public sealed class QueueCommandTests(Brokers brokers) : BrokerTests(brokers)
{
    private const string Definitions = """
        {"rabbit_version":"4.2.0","users":[{"name":"guest"}],"future":[1],
         "policies":[{"vhost":"/","name":"ttl","pattern":"^imported","definition":{"message-ttl":500000,"ha-mode":"all"}}],
         "exchanges":[
          {"vhost":"/","name":"imported.in","type":"headers","durable":true,"arguments":{}},
          {"vhost":"/","name":"imported.inner","type":"fanout","durable":true,"internal":true,"arguments":[]},
          {"vhost":"/","name":"imported.late","type":"x-delayed-message"}],
         "queues":[
          {"vhost":"/","name":"imported.größe","durable":true,"arguments":{"x-max-length":2,"x-queue-mode":"lazy"}},
          {"vhost":"/","name":"imported.log","durable":true,"arguments":{"x-queue-type":"stream"}},
          {"vhost":"elsewhere","name":"q"}],
         "bindings":[
          {"vhost":"/","source":"imported.in","destination":"imported.inner","destination_type":"exchange","arguments":{"n":7}},
          {"vhost":"/","source":"imported.inner","destination":"imported.größe","destination_type":"queue","routing_key":""},
          {"vhost":"/","source":"imported.inner","destination":"imported.log","destination_type":"queue","routing_key":""}]}
        """;

    [Fact]
    public async Task An_import_declares_what_it_can_and_names_the_rest_and_a_queue_can_be_purged_and_removed()
    {
        GatewayServer gateway = await Brokers.GatewayAsync();
        string file = gateway.Cluster.Folder.PathOf("definitions.json");
        await File.WriteAllTextAsync(file, Definitions);

        JsonElement[] events = await RunAsync(10, "import", file);
        await using IConnection connection = await Load.ConnectAsync(gateway.Port);
        IChannel channel = await connection.CreateChannelAsync(new(true, true));
        foreach (int n in (int[])[7, 8, 7, 7])
        {
            await channel.BasicPublishAsync(
                "imported.in", "", false, new BasicProperties { Headers = new Dictionary<string, object?> { ["n"] = n } }, new byte[1]);
        }

        Assert.Equal(
            ["imported.late", "imported.log", "q", "imported.inner -> imported.log ()", "guest", "future"],
            events.Where(one => one.GetProperty("event").GetString() == "left-out").Select(one => one.GetProperty("name").GetString()));
        Assert.Contains(events, one => one.TryGetProperty("argument", out JsonElement name) && name.GetString() == "x-queue-mode");
        Assert.Equal(2, (await RunAsync(0, "purge", "imported.größe", "--yes"))[0].GetProperty("messages").GetInt32());
        Assert.Equal(0u, await channel.MessageCountAsync("imported.größe"));
        await RunAsync(10, "purge", "imported.log", "--yes");
        Assert.Contains(events, one => one.TryGetProperty("value", out JsonElement value) && value.GetString() == "500000");

        await channel.BasicPublishAsync("", "imported.größe", new byte[1]);
        Assert.Equal(1, (await RunAsync(0, "remove", "imported.größe", "--yes"))[0].GetProperty("messages").GetInt32());
        await RunAsync(10, "remove", "imported.größe", "--yes");

        async Task<JsonElement[]> RunAsync(int exitCode, params string[] arguments) =>
        [
            .. (await gateway.Cluster.RunAsync(
                Programs.Bft, ["queues", .. arguments, "--url", $"amqp://127.0.0.1:{gateway.Port}", "--json"], exitCode))
                .Where(line => line.StartsWith('{')).Select(line => JsonElement.Parse(line)),
        ];
    }
}
