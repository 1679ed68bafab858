using System.Globalization;
using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Peers;
using Bft.Bench.Results;
using Bft.Bench.Running;
using Bft.Cli.Processes;

namespace Bft.Bench;

/// <summary>Measures pipelined QoS 1 through a gateway beside the library, and the gateway's memory with many subscribers.</summary>
internal static class GatewayWorkload
{
    public const string Name = "gateway";
    private const int Publishers = 4;
    private const int Broadcasts = 100;
    private const double MiB = 1024 * 1024;
    private static readonly TimeSpan Slack = TimeSpan.FromMinutes(2);

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        output.Doing($"{Name}: starting the cluster");
        Payloads payloads = new(options.Seed, Math.Min(options.Size, 64 * 1024));
        await using BenchCluster cluster = await BenchCluster.StartAsync(options.Witnesses, hasSlowLinks: false, cancellationToken, publishers: 2);
        await using LoadGroup group = await LoadGroup.OpenAsync(cluster, payloads, cancellationToken);
        int port = FreePorts.Take(1)[0], count = options.Counts.Count > 0 ? options.Counts[0] : 1000;
        using WitnessProcess gateway = WitnessProcess.Start(0, MeasuredProgram.Start(
        [
            "gateway", "--cluster", cluster.ClusterPath, "--identity", BenchCluster.PublisherName(1), "--topic", MqttLoadClient.Topic.Name,
            "--mqtt", string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{port}"), "--stop-with-input",
        ]));
        List<MqttLoadClient> clients = [];
        try
        {
            await gateway.WhenReadyAsync(cancellationToken);
            await BenchRun.WarmUpAsync(Name, group, options, output, cancellationToken);
            using CancellationTokenSource limit = Monotonic.Time.StartTimeout((5 * options.RunTime) + Slack, cancellationToken);
            for (int i = 0; i < Publishers; i++)
            {
                await ConnectAsync(subscribes: false, limit.Token);
            }

            output.Doing($"{Name}: MQTT", options.RunTime + options.WarmUp);
            await RateAsync(clients, 2 * options.WarmUp, limit.Token);
            double mqtt = await RateAsync(clients, options.Time, limit.Token);
            double? mosquitto = options.HasPeers ? await MosquittoRateAsync(options, cluster, payloads, output, limit.Token) : null;
            output.Doing($"{Name}: the library", options.RunTime);
            Sustained library = await group.RunFastAsync(options.WarmUp, options.Time, cancellationToken);

            output.Doing($"{Name}: subscribers");
            for (int i = 0; i < count; i++)
            {
                await ConnectAsync(subscribes: true, limit.Token);
            }

            for (int i = 0; i < Broadcasts; i++)
            {
                await clients[0].PublishAsync(1, limit.Token);
                await Task.WhenAll(clients.Skip(Publishers).Select(subscriber => subscriber.ReceiveAsync(clients[0].Acked - 1, limit.Token)));
            }

            output.Measured(new BenchCase(Name, "MQTT, QoS 1",
            [
                .. ClosedLoopWorkload.Describe(cluster, payloads.Size),
                new("ackedPerSecond", "acknowledged/s, four connections", mqtt),
                new("libraryPerSecond", "certified/s with the library", library.CertifiedPerSecond),
                new("ofLibrary", "MQTT, of the library", mqtt / library.CertifiedPerSecond, "P0"),
                .. mosquitto is not { } peer ? [] : new Figure[]
                {
                    new("mosquittoPerSecond", "acknowledged/s by one Mosquitto", peer),
                    new("ofMosquitto", "MQTT, of Mosquitto", mqtt / peer, "P0"),
                },
                new("receivers", "subscribers", count),
                new("peakMebibytesGateway", "peak memory of the gateway (MiB)", (ProcessUsage.Of(gateway.Id)?.PeakBytes ?? double.NaN) / MiB),
            ]));
        }
        catch (Exception error) when (error is IOException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            throw new LoadFailedException($"The gateway stopped answering. Its last line was: {gateway.LastLine}");
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
            await gateway.KillAsync();
        }

        Task ConnectAsync(bool subscribes, CancellationToken token)
        {
            clients.Add(new MqttLoadClient(payloads));
            return clients[^1].ConnectAsync(port, subscribes, token);
        }
    }

    private static async Task<double?> MosquittoRateAsync(
        BenchOptions options, BenchCluster cluster, Payloads payloads, IBenchOutput output, CancellationToken cancellationToken)
    {
        if (MosquittoServer.Program is null)
        {
            output.Noted(MosquittoServer.LeftOut);
            return null;
        }

        output.Noted("mosquitto is one server with persistence and no subscriber. It acknowledges a message without storing it.");
        output.Doing($"{Name}: Mosquitto", options.RunTime);
        int port = FreePorts.Take(1)[0];
        await using ServerProcess server = MosquittoServer.Start(Path.GetDirectoryName(cluster.ClusterPath)!, port);
        await server.WhenListeningAsync(port, Slack, cancellationToken);
        List<MqttLoadClient> clients = [.. Enumerable.Range(0, Publishers).Select(_ => new MqttLoadClient(payloads))];
        try
        {
            await Task.WhenAll(clients.Select(client => client.ConnectAsync(port, subscribes: false, cancellationToken)));
            await RateAsync(clients, options.WarmUp, cancellationToken);
            return await RateAsync(clients, options.Time, cancellationToken);
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }
    }

    private static async Task<double> RateAsync(List<MqttLoadClient> clients, TimeSpan time, CancellationToken cancellationToken)
    {
        (long begun, long end, long before) = (Monotonic.Now, Monotonic.In(time), clients.Sum(client => client.Acked));
        await Task.WhenAll(clients.Select(async client =>
        {
            while (Monotonic.Now < end)
            {
                await client.PublishAsync(int.MaxValue, cancellationToken);
            }

            await client.DrainAsync(cancellationToken);
        }));
        return (clients.Sum(client => client.Acked) - before) / Monotonic.SecondsSince(begun);
    }
}
