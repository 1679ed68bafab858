using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using RabbitMQ.Client;
using RabbitMQ.Client.Events;

namespace Bft.Amqp.Tests.Failures;

/// <summary>Passes 20 GB, or BFT_BACKLOG_GB, through disks of 1 GB while a few old messages wait.</summary>
public sealed class BacklogTests(ITestOutputHelper output)
{
    private const int MessageBytes = 100_000;
    private const int Rounds = 4;
    private const long DiskBytes = 1_000_000_000;

    private static readonly TimeSpan Month = TimeSpan.FromDays(30);
    private static readonly string[] Parked = [.. Enumerable.Range(0, 10).Select(number => $"parked {number}")];

    private readonly List<SmallDisk> _disks = [];
    private readonly ConcurrentDictionary<int, bool> _received = [];

    private static int Gigabytes => int.TryParse(Environment.GetEnvironmentVariable("BFT_BACKLOG_GB"), null, out int size) ? size : 20;

    private long UsedBytes => _disks.Max(disk => disk.UsedBytes);

    [MountFact]
    [Trait("Category", "Long")]
    public async Task U4_a_busy_queue_passes_through_small_disks_and_a_quiet_one_loses_nothing()
    {
        await using GatewayServer gateway = await GatewayServer.StartAsync(cluster => StartAsync(cluster, GatewayServer.Identity));
        await using (IConnection sending = await Load.ConnectAsync(gateway.Port), receiving = await Load.ConnectAsync(gateway.Port))
        {
            IChannel sender = await sending.CreateChannelAsync(new(true, true)), receiver = await receiving.CreateChannelAsync();
            await sender.QueueDeclareAsync("busy", durable: true, exclusive: false, autoDelete: false);
            await sender.QueueDeclareAsync("quiet", durable: true, exclusive: false, autoDelete: false);
            await sender.QueueDeclareAsync("delay", durable: true, exclusive: false, autoDelete: false,
                new Dictionary<string, object?> { ["x-message-ttl"] = (long)Month.TotalMilliseconds, ["x-dead-letter-exchange"] = "" });
            BasicProperties persistent = new() { Persistent = true };
            foreach ((string queue, string text) in Parked.Select(text => ("quiet", text)).Append(("delay", "next month")))
            {
                await sender.BasicPublishAsync("", queue, true, persistent, Encoding.UTF8.GetBytes(text));
            }

            AsyncEventingBasicConsumer consumer = new(receiver);
            consumer.ReceivedAsync += async (_, message) =>
            {
                OnReceived(message.Body.Span);
                await receiver.BasicAckAsync(message.DeliveryTag, multiple: false);
            };
            await receiver.BasicQosAsync(0, 200, global: false);
            await receiver.BasicConsumeAsync("busy", autoAck: false, consumer);
            await PassAsync(gateway.Cluster, body => sender.BasicPublishAsync("", "busy", true, persistent, body).AsTask());
        }

        await gateway.KillAsync();
        gateway.DeleteData();
        await gateway.StartAgainAsync();
        await using IConnection after = await Load.ConnectAsync(gateway.Port);
        IChannel channel = await after.CreateChannelAsync();
        foreach ((string queue, string text) in Parked.Select(text => ("quiet", text)).Append(("delay", "next month")))
        {
            Assert.Equal(text, Encoding.UTF8.GetString((await channel.BasicGetAsync(queue, autoAck: true))!.Body.Span));
        }
    }

    [MountFact]
    [Trait("Category", "Long")]
    public async Task U4_the_jobs_of_a_group_pass_through_small_disks_and_open_and_delayed_ones_stay()
    {
        await using ProcessCluster cluster = new(Timeout.InfiniteTimeSpan);
        await cluster.InitAsync(Programs.Bft, "client", "worker");
        cluster.Read();
        await StartAsync(cluster, "mill", ["group", "add", "mill", "--members", "worker"]);
        await using MessageBus sender = MessageBus.Connect(cluster.ClusterPath, cluster.KeyFileOf("client"));
        await using MessageBus worker = MessageBus.Connect(cluster.ClusterPath, cluster.KeyFileOf("worker"));
        await sender.PublishAsync("jobs", new Message("next month"u8.ToArray()), new() { DeliverAfter = Month });
        foreach (string text in Parked)
        {
            await sender.PublishAsync("jobs", new Message(Encoding.UTF8.GetBytes(text)));
        }

        ConsumeOptions mill = new() { Group = "mill", AckWait = Timeout.InfiniteTimeSpan };
        await using (Consumer first = await worker.OpenConsumerAsync("jobs", mill))
        {
            Assert.Equal(Parked, await TakeParkedAsync(first));
            using CancellationTokenSource over = new();
            Task milling = Task.Run(async () =>
            {
                while (true)
                {
                    foreach (Job job in await first.FetchAsync(50, over.Token))
                    {
                        OnReceived(job.Payload.Span);
                        await job.AckAsync(over.Token);
                    }
                }
            });
            await PassAsync(cluster, body => sender.PublishAsync("jobs", new Message(body)));
            await over.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => milling);
        }

        await using Consumer second = await worker.OpenConsumerAsync("jobs", mill);
        Assert.Equal(Parked, await TakeParkedAsync(second));
        Assert.Equal(Parked.Length + 1, (await worker.GetGroupLagAsync("jobs", "mill"))!.Sum(stream => stream.Messages));

        // Nobody can wait for the delayed job, so this looks for it among the group's copies.
        BftClient working = worker.Client;
        Topic copies = Assert.Single((await working.GetTopicsAsync("$bft/parked/")).Topics).Topic;
        await using Subscription all = await working.SubscribeAsync(copies, new() { Until = await working.GetHeadAsync(copies) });
        Assert.True(await all.AnyAsync(copy => copy.Message.Payload.Span.IndexOf("next month"u8) >= 0));
    }

    private static async Task<List<string>> TakeParkedAsync(Consumer consumer)
    {
        List<string> texts = [];
        while (texts.Count < Parked.Length)
        {
            texts.AddRange((await consumer.FetchAsync(1, ProcessCluster.Deadline)).Select(job => job.GetText()));
        }

        return texts;
    }

    private async Task StartAsync(ProcessCluster cluster, string consumer, string[]? command = null)
    {
        _disks.AddRange(ClusterFolder.Witnesses.Select(index => cluster.PutOnSmallDisk(index, $"{DiskBytes}")));
        await cluster.StartAsync();
        if (command is not null)
        {
            await cluster.RunAsync(Programs.Bft, command);
        }

        await cluster.RunAsync(Programs.Bft, ["topic", "add", "jobs", "--publish", "*", "--read", "*", "--until-done", consumer]);
    }

    private void OnReceived(ReadOnlySpan<byte> body) => _received[BinaryPrimitives.ReadInt32BigEndian(body)] = true;

    /// <summary>Publishes as fast as it can. After each round, all must have arrived, and most of each disk must be free.</summary>
    private async Task PassAsync(ProcessCluster cluster, Func<byte[], Task> publish)
    {
        int perRound = (int)(Gigabytes * 1_000_000_000L / MessageBytes / Rounds);
        byte[] noise = RandomNumberGenerator.GetBytes(100 * MessageBytes);
        Stopwatch time = Stopwatch.StartNew();
        for (int end = perRound; end <= Rounds * perRound; end += perRound)
        {
            Task sent = Parallel.ForAsync(end - perRound, end, new ParallelOptions { MaxDegreeOfParallelism = 100 }, async (number, _) =>
            {
                byte[] body = noise.AsSpan(number % 100 * MessageBytes, MessageBytes).ToArray();
                BinaryPrimitives.WriteInt32BigEndian(body, number);
                await publish(body);
            });
            long peakBytes = 0;
            while (_received.Count < end)
            {
                int before = _received.Count;
                await Load.UntilAsync(() => _received.Count > before || sent.IsFaulted);
                Assert.False(sent.IsFaulted, sent.Exception?.ToString());
                peakBytes = Math.Max(peakBytes, UsedBytes);
            }

            await sent;
            await Load.UntilAsync(() => UsedBytes < DiskBytes / 4);
            output.WriteLine($"{end * (long)MessageBytes / 1e9} GB after {time.Elapsed.TotalSeconds:F0} s. "
                + $"The fullest disk had at most {peakBytes / 1_000_000} MB, and now has {UsedBytes / 1_000_000} MB.");
        }

        Assert.DoesNotContain(ClusterFolder.Witnesses, index => cluster[index].HasExited);
    }
}
