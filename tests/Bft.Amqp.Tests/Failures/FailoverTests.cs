using System.Diagnostics;
using Bft.Cli.Processes;
using RabbitMQ.Client;

namespace Bft.Amqp.Tests.Failures;

/// <summary>Two gateways with --standby take over from each other under load.</summary>
public sealed class FailoverTests(ITestOutputHelper output)
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task G4_clients_with_two_addresses_lose_nothing_when_the_active_gateway_is_killed_or_frozen()
    {
        await using GatewayServer server = await GatewayServer.StartAsync("--standby");
        int[] ports = [server.Port, FreePorts.Take(1)[0]];
        ChildProcess[] gateways = [server.Process, server.StartStandby(ports[1], "--standby")];
        await gateways[1].SaysAsync("Waiting as a standby");
        Load load = new();
        using CancellationTokenSource over = new();
        Task clients = Task.WhenAll(
            KeepConnectedAsync(ports, load.PublishAsync, over.Token),
            KeepConnectedAsync(ports, connection => load.ConsumeAsync(connection), over.Token));

        List<double> pauses = [];
        for (int round = 0, active = 0; round < TestRun.Size(2, 50); round++, active = 1 - active)
        {
            await GoOnAsync(load, 1000 + (round % 7 * 400));
            (bool isFrozen, ChildProcess failed) = (round % 4 is 1 or 2, gateways[active]);
            Task tookOver = gateways[1 - active].SaysAsync(" ready on ", gateways[1 - active].CountOf(" ready on ") + 1);
            Task waits = isFrozen
                ? failed.SaysAsync("Waiting as a standby", failed.CountOf("Waiting as a standby") + 1) : Task.CompletedTask;
            Stopwatch pause = Stopwatch.StartNew();
            await (isFrozen ? failed.FreezeAsync() : KillAsync(failed));
            await tookOver;
            await GoOnAsync(load, 1);
            pauses.Add(pause.Elapsed.TotalSeconds);

            Assert.DoesNotContain("Internal error", failed.Log, StringComparison.Ordinal);
            gateways[active] = isFrozen ? failed : server.StartStandby(ports[active], "--standby");
            await (isFrozen ? Task.WhenAll(failed.ThawAsync(), waits) : gateways[active].SaysAsync("Waiting as a standby"));
        }

        await over.CancelAsync();
        await clients;
        await load.AssertAllArriveAsync(ports[pauses.Count % 2]);
        output.WriteLine($"{load.Confirmed.Count} confirmed, {load.Repeats} marked repeats");
        output.WriteLine($"Pauses in seconds: {string.Join(' ', pauses.Select(pause => $"{pause:F1}"))}");
    }

    private static Task<int> KillAsync(ChildProcess gateway)
    {
        gateway.Kill();
        return gateway.EndedAsync();
    }

    private static Task GoOnAsync(Load load, int messages)
    {
        (int confirmed, int received) = (load.Confirmed.Count + messages, load.Received.Count + messages);
        return Load.UntilAsync(() => load.Confirmed.Count >= confirmed && load.Received.Count >= received);
    }

    /// <summary>Only heartbeats and a short timeout tell a client that a gateway is frozen.</summary>
    private static async Task KeepConnectedAsync(int[] ports, Func<IConnection, Task> use, CancellationToken over)
    {
        for (int turn = 0; !over.IsCancellationRequested; turn++)
        {
            ConnectionFactory factory = new()
            {
                HostName = "127.0.0.1",
                Port = ports[turn % ports.Length],
                AutomaticRecoveryEnabled = false,
                RequestedHeartbeat = TimeSpan.FromSeconds(2),
                RequestedConnectionTimeout = TimeSpan.FromSeconds(1),
                HandshakeContinuationTimeout = TimeSpan.FromSeconds(1),
            };
            await Record.ExceptionAsync(async () =>
            {
                IConnection connection = await factory.CreateConnectionAsync(over);
                _ = Record.ExceptionAsync(() => use(connection)).AsTask();
                while (connection.IsOpen && !over.IsCancellationRequested)
                {
                    await Task.Delay(20, CancellationToken.None);
                }

                _ = Record.ExceptionAsync(() => connection.DisposeAsync().AsTask()).AsTask();
            });
            await Task.Delay(100, CancellationToken.None);
        }
    }
}
