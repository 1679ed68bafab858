using System.Text.Json.Nodes;
using Bft.Amqp.Tests.Failures;
using RabbitMQ.Client;
using RabbitMQ.Client.Exceptions;

namespace Bft.Amqp.Tests.Clients;

/// <summary>One program runs against a RabbitMQ with policies, and against a gateway that has imported its export.</summary>
public sealed class PolicyImportTests
{
    private const string Policies = """
        {"policies":[
          {"vhost":"/","name":"short","pattern":"^len","apply-to":"queues","priority":1,"definition":{"max-length":4}},
          {"vhost":"/","name":"exempt","pattern":"exempt$","apply-to":"all","priority":2,"definition":{"queue-version":2}},
          {"vhost":"/","name":"not-queues","pattern":"^len","apply-to":"exchanges","priority":8,"definition":{"max-length":1}},
          {"vhost":"/","name":"not-classic","pattern":"^len","apply-to":"queues","priority":9,"definition":{"max-length":1,"delivery-limit":1}},
          {"vhost":"/","name":"dead","pattern":"^(orders|poison)","apply-to":"queues","priority":0,"definition":{"dead-letter-exchange":"graves"}},
          {"vhost":"/","name":"three","pattern":"three$","apply-to":"quorum_queues","priority":1,
           "definition":{"dead-letter-exchange":"graves","delivery-limit":3}},
          {"vhost":"/","name":"rest","pattern":"^in$","apply-to":"exchanges","priority":0,"definition":{"alternate-exchange":"graves"}}],
         "parameters":[
          {"vhost":"/","component":"operator_policy","name":"cap",
           "value":{"pattern":"capped","apply-to":"queues","priority":0,"definition":{"max-length":3}}}],
         "exchanges":[{"vhost":"/","name":"graves","type":"fanout","durable":true,"auto_delete":false,"internal":true,"arguments":{}}],
         "queues":[{"vhost":"/","name":"failed","durable":true,"auto_delete":false,"arguments":{}}],
         "bindings":[{"vhost":"/","source":"graves","destination":"failed","destination_type":"queue","routing_key":"","arguments":{}}]}
        """;

    private const string Expected = "len 4, len-exempt 10, len-capped 3, len-own-lower 2, len-own-higher 4, "
        + "orders dies, poison 21, poison-three 4, poison-unlimited-three 4, in passes on";

    private static readonly (string Name, Dictionary<string, object?> Arguments)[] Queues =
    [
        ("len", []), ("len-exempt", []), ("len-capped", []),
        ("len-own-lower", new() { ["x-max-length"] = 2 }), ("len-own-higher", new() { ["x-max-length"] = 7 }),
        ("orders", []), ("failed", []),
        ("poison", new() { ["x-queue-type"] = "quorum" }), ("poison-three", new() { ["x-queue-type"] = "quorum" }),
        ("poison-unlimited-three", new() { ["x-queue-type"] = "quorum", ["x-delivery-limit"] = -1 }),
    ];

    [RabbitFact]
    [Trait("Category", "Long")]
    public async Task An_export_is_imported_with_its_policies_or_not_at_all_and_its_program_sees_no_difference()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync();
        JsonNode export = await ExportAsync(gateway.Cluster.Folder.PathOf("rabbit.json"));

        Assert.Contains("lacks the exchange 'graves'", await ImportAsync(gateway, export, 10), StringComparison.Ordinal);
        await AssertMissingAsync(gateway, "failed");

        export["exchanges"]!.AsArray().Add(JsonNode.Parse("""{"vhost":"/","name":"graves","type":"fanout","internal":true}"""));
        Assert.Contains("lacks the queue 'private'", await ImportAsync(gateway, export, 10), StringComparison.Ordinal);

        export["bindings"]!.AsArray().RemoveAll(binding => (string?)binding!["destination"] == "private");
        await gateway.RestartAsync();
        await ImportAsync(gateway, export, 0);
        Assert.Equal(Expected, await RunProgramAsync(gateway.Port));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_queue_that_exists_without_its_policy_stops_the_import_and_an_imported_one_keeps_the_default_type()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync();
        await using IConnection connection = await Load.ConnectAsync(gateway.Port);
        IChannel channel = await connection.CreateChannelAsync();
        await channel.ExchangeDeclareAsync("known", "fanout", durable: true);
        await channel.QueueDeclareAsync("early", durable: true, exclusive: false, autoDelete: false);
        JsonNode file = JsonNode.Parse("""
            {"metadata":{"default_queue_type":"quorum"},
             "queues":[{"name":"new","arguments":{"x-queue-type":"quorum"}},{"name":"early","type":"classic"}],
             "bindings":[{"source":"known","destination":"new","destination_type":"queue"}],
             "policies":[{"name":"p","pattern":"","definition":{"max-length":5}}]}
            """)!;

        Assert.Contains("'early' stops the import", await ImportAsync(gateway, file, 10), StringComparison.Ordinal);
        await AssertMissingAsync(gateway, "new");

        await channel.QueueDeleteAsync("early");
        await ImportAsync(gateway, file, 0);
        await channel.QueueDeclareAsync("new", durable: true, exclusive: false, autoDelete: false);
        await channel.QueueDeclareAsync("early", true, false, false, new Dictionary<string, object?> { ["x-max-length"] = 5 });
        await Assert.ThrowsAsync<OperationInterruptedException>(
            () => channel.QueueDeclareAsync("early", true, false, false, new Dictionary<string, object?> { ["x-max-length"] = 6 }));

        // The file no longer has the policy that the queues have.
        file.AsObject().Remove("policies");
        Assert.Contains("x-max-length", await ImportAsync(gateway, file, 10), StringComparison.Ordinal);
    }

    private static async Task<JsonNode> ExportAsync(string path)
    {
        await using RabbitServer rabbit = await RabbitServer.StartAsync();
        await File.WriteAllTextAsync(path, Policies);
        await rabbit.ControlAsync("import_definitions", path);
        Assert.Equal(Expected, await RunProgramAsync(rabbit.Port));

        await using IConnection connection = await Load.ConnectAsync(rabbit.Port);
        IChannel channel = await connection.CreateChannelAsync();
        await channel.QueueDeclareAsync("private", exclusive: true);
        await channel.QueueBindAsync("private", "in", "private");
        await rabbit.ControlAsync("export_definitions", path);
        return JsonNode.Parse(await File.ReadAllTextAsync(path))!;
    }

    private static async Task<string> ImportAsync(GatewayServer gateway, JsonNode definitions, int exitCode)
    {
        string path = gateway.Cluster.Folder.PathOf("definitions.json");
        await File.WriteAllTextAsync(path, definitions.ToJsonString());
        return string.Join('\n', await gateway.Cluster.RunAsync(
            Programs.Bft, ["queues", "import", path, "--url", $"amqp://127.0.0.1:{gateway.Port}"], exitCode));
    }

    private static async Task AssertMissingAsync(GatewayServer gateway, string queue)
    {
        await using IConnection connection = await Load.ConnectAsync(gateway.Port);
        IChannel channel = await connection.CreateChannelAsync();
        await Assert.ThrowsAsync<OperationInterruptedException>(() => channel.QueueDeclarePassiveAsync(queue));
    }

    /// <summary>Declares everything without the policies' arguments, and returns how the queues behave.</summary>
    private static async Task<string> RunProgramAsync(int port)
    {
        await using IConnection connection = await Load.ConnectAsync(port);
        IChannel channel = await connection.CreateChannelAsync(new(true, true));
        await channel.ExchangeDeclareAsync("in", "direct", durable: true);
        foreach ((string name, Dictionary<string, object?> arguments) in Queues)
        {
            await channel.QueueDeclareAsync(name, durable: true, exclusive: false, autoDelete: false, arguments);
        }

        List<string> seen = [];
        foreach (string queue in Queues.Select(queue => queue.Name).Where(name => name.StartsWith("len", StringComparison.Ordinal)))
        {
            for (int i = 0; i < 10; i++)
            {
                await channel.BasicPublishAsync("", queue, new byte[1]);
            }

            seen.Add($"{queue} {await channel.MessageCountAsync(queue)}");
        }

        Assert.Equal(1, await DeliveriesUntilFailedAsync(channel, "", "orders", requeue: false));
        seen.Add("orders dies");
        foreach (string queue in (string[])["poison", "poison-three", "poison-unlimited-three"])
        {
            seen.Add($"{queue} {await DeliveriesUntilFailedAsync(channel, "", queue, requeue: true)}");
        }

        Assert.Equal(0, await DeliveriesUntilFailedAsync(channel, "in", "orders", requeue: false));
        seen.Add("in passes on");
        return string.Join(", ", seen);
    }

    /// <summary>Publishes a message, and refuses it in the queue of its routing key until it reaches the queue "failed".</summary>
    private static async Task<int> DeliveriesUntilFailedAsync(IChannel channel, string exchange, string queue, bool requeue)
    {
        using CancellationTokenSource deadline = new(ChildProcess.StepTimeout);
        await channel.BasicPublishAsync(exchange, queue, new byte[1]);
        int deliveries = 0;
        while (deliveries < 100 && await channel.BasicGetAsync("failed", autoAck: true, deadline.Token) is null)
        {
            if (await channel.BasicGetAsync(queue, autoAck: false, deadline.Token) is { } message)
            {
                deliveries++;
                await channel.BasicRejectAsync(message.DeliveryTag, requeue);
            }
        }

        return deliveries;
    }
}
