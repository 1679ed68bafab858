using Bft.Cli.Processes;
using RabbitMQ.Client;

namespace Bft.Amqp.Tests.Failures;

/// <summary>Processes are killed, frozen and replaced under load.</summary>
public sealed class FailureTests(ITestOutputHelper output)
{
    private const int ReplacedExitCode = 15;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Killing_the_gateway_and_a_witness_and_deleting_the_disk_loses_no_confirmed_message()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync();
        Load load = new();
        for (int round = 0; round < TestRun.Size(1, 12); round++)
        {
            using IConnection consuming = await Load.ConnectAsync(gateway.Port),
                publishing = await Load.ConnectAsync(gateway.Port);
            await load.ConsumeAsync(consuming, acksMax: round % 2 == 0 ? 1000 : int.MaxValue);
            (Task published, int enough) = (load.PublishAsync(publishing), load.Confirmed.Count + 3000 + (round * 700));
            await Load.UntilAsync(() => load.Confirmed.Count > enough);

            await Task.WhenAll(gateway.Cluster.KillAsync(round % 4), gateway.KillAsync());
            await published;
            gateway.DeleteData();
            await gateway.StartAgainAsync();
            await (round == TestRun.Size(0, 11) ? Task.CompletedTask : gateway.Cluster.StartAsync(round % 4));
        }

        await load.AssertAllArriveAsync(gateway.Port);
        output.WriteLine($"{load.Confirmed.Count} confirmed, {load.Repeats} marked repeats");
        Assert.NotEqual(0, load.Repeats);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_standby_takes_over_from_a_running_and_from_a_frozen_gateway_and_the_older_one_stops()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync();
        (Load load, ChildProcess older, int port) = (new(), gateway.Process, gateway.Port);
        ChildProcess misplaced = gateway.StartStandby(port);
        Assert.Equal(3, await misplaced.EndedAsync());
        Assert.Contains("Choose another address with --amqp", misplaced.Log, StringComparison.Ordinal);
        Assert.Equal(32, await gateway.StartStandby(FreePorts.Take(1)[0], "--metrics", $"127.0.0.1:{port}").EndedAsync());

        foreach (bool isFrozen in (bool[])[false, true])
        {
            using IConnection connection = await Load.ConnectAsync(port);
            await load.ConsumeAsync(connection, acksMax: 200);
            (Task published, int enough) = (load.PublishAsync(connection), load.Confirmed.Count + 1000);
            using RawAmqp late = await RawAmqp.OpenAsync(port);
            await late.CallAsync(1, new Command("channel.open"));
            await Load.UntilAsync(() => load.Confirmed.Count > enough);
            await (isFrozen ? older.FreezeAsync() : Task.CompletedTask);

            port = FreePorts.Take(1)[0];
            ChildProcess standby = gateway.StartStandby(port);
            await standby.Ready;
            await late.SendAsync(1, new Command("queue.declare", ("queue", "too late"), ("durable", true)));
            await (isFrozen ? older.ThawAsync() : Task.CompletedTask);

            Assert.NotEqual("queue.declare-ok", (await late.ReadAsync())?.Command.Name);
            Assert.Equal(ReplacedExitCode, await older.EndedAsync());
            Assert.DoesNotContain("Internal error", older.Log, StringComparison.Ordinal);
            await published;
            older = standby;
        }

        await load.AssertAllArriveAsync(port);
    }

    /// <summary>The standby has deleted the transient exchanges, so a late message may reach none of its queues.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_gateway_that_thaws_after_a_takeover_confirms_nothing()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync();
        using RawAmqp client = await RawAmqp.OpenAsync(gateway.Port);
        Command publish = new("basic.publish", ("routing-key", "q")) { Body = [1] };
        await client.CallAsync(1, new Command("channel.open"));
        await client.CallAsync(1, new Command("confirm.select"));
        await client.SendAsync(1, publish);
        await client.ExpectAsync(1, "basic.ack");
        using RawAmqp declaring = await RawAmqp.OpenAsync(gateway.Port);
        Command declare = new("queue.declare", ("queue", "known"), ("durable", true));
        await declaring.CallAsync(1, new Command("channel.open"));
        await declaring.CallAsync(1, declare);
        await gateway.Process.FreezeAsync();
        await gateway.StartStandby(FreePorts.Take(1)[0]).Ready;

        await client.SendAsync(1, publish);
        await declaring.SendAsync(1, declare);
        await gateway.Process.ThawAsync();

        Assert.False(await declaring.ReadAsync() is { Command.Name: "queue.declare-ok" });
        while (await client.ReadAsync() is { Command.Name: not "connection.close" and var name })
        {
            Assert.NotEqual("basic.ack", name);
        }

        Assert.Equal(ReplacedExitCode, await gateway.Process.EndedAsync());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Without_a_quorum_nothing_is_confirmed_and_heartbeats_go_on()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync();
        await using IConnection connection = await new ConnectionFactory
        {
            HostName = "127.0.0.1",
            Port = gateway.Port,
            RequestedHeartbeat = TimeSpan.FromSeconds(TestRun.Size(2, 1)),
            ContinuationTimeout = ChildProcess.StepTimeout,
            AutomaticRecoveryEnabled = false,
        }.CreateConnectionAsync();
        TaskCompletionSource blocked = new(), unblocked = new();
        connection.ConnectionBlockedAsync += (_, _) => Task.FromResult(blocked.TrySetResult());
        connection.ConnectionUnblockedAsync += (_, _) => Task.FromResult(unblocked.TrySetResult());
        IChannel channel = await connection.CreateChannelAsync(new(true, true)), other = await connection.CreateChannelAsync();
        await channel.QueueDeclareAsync("q", durable: true, exclusive: false, autoDelete: false);
        await Task.WhenAll(gateway.Cluster[0].FreezeAsync(), gateway.Cluster[1].FreezeAsync());

        Task confirmed = channel.BasicPublishAsync("", "q", "job"u8.ToArray()).AsTask();
        Task declared = other.QueueDeclareAsync("new", durable: true, exclusive: false, autoDelete: false);
        await blocked.Task.WaitAsync(ChildProcess.StepTimeout);
        await Task.Delay(TimeSpan.FromSeconds(TestRun.Size(3, 60)));

        Assert.Equal((false, false, true), (confirmed.IsCompleted, declared.IsCompleted, connection.IsOpen));
        await Task.WhenAll(gateway.Cluster[0].ThawAsync(), gateway.Cluster[1].ThawAsync());
        await Task.WhenAll(confirmed, declared, unblocked.Task).WaitAsync(ChildProcess.StepTimeout);
        Assert.Equal(1u, await other.MessageCountAsync("q"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Without_a_quorum_a_client_that_has_gone_while_its_close_waits_loses_its_exclusive_queue()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync();
        using RawAmqp leaving = await RawAmqp.OpenAsync(gateway.Port), heir = await RawAmqp.OpenAsync(gateway.Port);
        Command declare = new("queue.declare", ("queue", "own"), ("exclusive", true));
        await leaving.CallAsync(1, new Command("channel.open"));
        await leaving.CallAsync(1, declare);
        await Task.WhenAll(gateway.Cluster[0].FreezeAsync(), gateway.Cluster[1].FreezeAsync());

        await leaving.SendAsync(1, new Command("basic.publish"), new Command("channel.close"));
        leaving.Dispose();

        // A client with unread messages would be given 30 s.
        for (int channel = 1; channel <= 25; channel++)
        {
            await heir.CallAsync(channel, new Command("channel.open"));
            await heir.SendAsync(channel, declare);
            if ((await heir.ReadAsync())?.Command.Name == "queue.declare-ok")
            {
                return;
            }

            await Task.Delay(TimeSpan.FromSeconds(1));
        }

        Assert.Fail("The queue is still locked.");
    }
}
