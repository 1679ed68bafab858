using System.Globalization;
using Bft.Bench.Load;
using Bft.Bench.Peers;
using Bft.Bench.Queues;
using Bft.Bench.Results;
using Bft.Bench.Running;
using Bft.Cli.Processes;
using RabbitMQ.Client;
using RabbitMQ.Client.Exceptions;

namespace Bft.Bench;

/// <summary>Runs the same RabbitMQ client through a gateway's queue and, if asked for, a quorum queue in turn.</summary>
/// <remarks>Both systems run all the time, so that their turns meet the same load of the machine.</remarks>
internal static class AmqpWorkload
{
    public const string Name = "amqp";

    private static readonly TimeSpan FirstWarmUp = TimeSpan.FromSeconds(30);

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        bool hasRabbit = options.HasPeers && RabbitNodes.Program is not null;
        if (hasRabbit)
        {
            output.Noted($"rabbitmq is {RabbitNodes.Version}: a quorum queue on 3 nodes, no TLS. Both systems get "
                + $"persistent messages with confirms, an ack for each, and a prefetch of {AmqpJobQueue.Prefetch}.");
        }
        else if (options.HasPeers)
        {
            output.Noted(RabbitNodes.LeftOut);
        }

        output.Doing($"{Name}: starting");
        await using BenchCluster cluster = await BenchCluster.StartAsync(options.Witnesses, hasSlowLinks: false, cancellationToken);
        int port = FreePorts.Take(1)[0];
        using WitnessProcess gateway = WitnessProcess.Start(0, MeasuredProgram.Start(
        [
            "gateway", "--cluster", cluster.ClusterPath, "--identity", BenchCluster.PublisherName(0),
            "--amqp", string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{port}"),
            "--vhost", $"/={MqttLoadClient.Topic.Name}", "--allow-retention-loss", "--stop-with-input",
        ]));
        try
        {
            await gateway.WhenReadyAsync(cancellationToken);
            await using RabbitNodes? nodes = hasRabbit ? await RabbitNodes.StartAsync(cancellationToken) : null;
            await using AmqpJobQueue own = new("The gateway", port);
            await using AmqpJobQueue? peer = nodes is null ? null : new("RabbitMQ", nodes.Port);
            IChannel channel = await own.OpenAsync(cancellationToken);
            await channel.QueueDeclareAsync(
                RabbitJobQueue.Queue, durable: true, exclusive: false, autoDelete: false, cancellationToken: cancellationToken);
            if (peer is not null)
            {
                await nodes!.DeclareAsync(await peer.OpenAsync(cancellationToken), RabbitJobQueue.Queue, cancellationToken);
            }

            await MeasureAsync(peer is null ? [own] : [own, peer], options, output, cancellationToken);
        }
        catch (Exception error) when (error is PeerFailedException or RabbitMQClientException or BrokerUnreachableException)
        {
            throw new LoadFailedException(
                $"AMQP could not be measured. {error.Message} The gateway's last line was: {gateway.LastLine}");
        }
        finally
        {
            await gateway.KillAsync();
        }
    }

    private static async Task MeasureAsync(
        AmqpJobQueue[] queues, BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        foreach (AmqpJobQueue queue in options.IsWarmedFirst ? queues : [])
        {
            output.Doing($"{Name}: warming up", FirstWarmUp);
            await RateAsync(queue, options.Size, TimeSpan.Zero, FirstWarmUp);
        }

        foreach (int size in options.Sizes.Count > 0 ? options.Sizes : [100, 1024])
        {
            string name = Cli.Output.Amounts.Size(size);
            List<double>[] rates = [.. queues.Select(_ => new List<double>())];
            for (int round = 1; round <= options.Rounds; round++)
            {
                for (int i = 0; i < queues.Length; i++)
                {
                    string system = i == 0 ? "bft" : "rabbitmq";
                    output.Doing($"{Name}: {name}, round {round} of {options.Rounds}, {system}", options.RunTime);
                    rates[i].Add(await RateAsync(queues[i], size, options.WarmUp, options.Time));
                }
            }

            output.Measured(new BenchCase(Name, name, FiguresOf(rates, size, options)));
        }

        async Task<double> RateAsync(AmqpJobQueue queue, int size, TimeSpan warmUp, TimeSpan time)
        {
            double rate = await new JobRun(queue, new Payloads(options.Seed, size)).RateAsync(workers: 1, warmUp, time, cancellationToken);
            await queue.WhenUnconfirmedAsync(0, cancellationToken);
            return rate;
        }
    }

    private static List<Figure> FiguresOf(List<double>[] rates, int size, BenchOptions options)
    {
        List<Figure> figures =
        [
            new("witnesses", "witnesses", options.Witnesses),
            new("payloadBytes", "payload (bytes)", size),
            new("rounds", "rounds", options.Rounds),
            new("ackedPerSecond", "confirmed and acknowledged/s", FaultyWorkload.Median(rates[0])),
        ];
        if (rates is [var own, var peer])
        {
            figures.Add(new("rabbitmqPerSecond", "the same with rabbitmq", FaultyWorkload.Median(peer)));
            figures.Add(new("ackedRatioToRabbitmq", "bft / rabbitmq", FaultyWorkload.RatioOfMedians(own, peer), "N2"));
        }

        return figures;
    }
}
