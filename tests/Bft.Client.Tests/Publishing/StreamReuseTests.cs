using System.Collections.Concurrent;
using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Client.Tests.Publishing;

/// <summary>P8 and P9 with real witnesses.</summary>
[Collection(SharedClusterTests.Name)]
public sealed class StreamReuseTests(SharedCluster shared, ITestOutputHelper output)
{
    private readonly Topic _topic = Clients.NewTopic();

    [Fact]
    public async Task P9_runs_one_after_another_share_one_stream_even_if_some_send_nothing()
    {
        await using BftClient client = shared.Cluster.Connect();
        List<MessagePosition> positions = [];
        for (int run = 0; run < 5; run++)
        {
            positions.Add(await RunAsync(client, run));
            await using Publisher idle = await client.OpenPublisherAsync(_topic);
            for (CancellationToken deadline = Clients.Deadline; idle.Stream is null;)
            {
                await Task.Delay(5, deadline);
            }
        }

        Assert.Single(positions.DistinctBy(position => position.Stream));
        Assert.Equal(Enumerable.Range(0, 5), await ReadAllAsync(client));
    }

    [Fact]
    public async Task P8_a_publisher_with_a_journal_or_without_reuse_neither_claims_nor_releases()
    {
        await using BftClient plain = shared.Cluster.Connect(), journaled = shared.Cluster.Connect(data: shared.Folder(_topic.Name));

        MessagePosition[] positions =
        [
            await RunAsync(plain, 0), await RunAsync(journaled, 1), await RunAsync(plain, 2, new() { ReuseStreams = false }),
        ];

        Assert.Distinct(positions.Select(position => position.Stream));
        Assert.DoesNotContain((await RunAsync(plain, 3)).Stream, positions[1..].Select(position => position.Stream));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task P9_commands_that_overlap_on_one_data_directory_need_few_streams()
    {
        await using BftClient client = shared.Cluster.Connect(data: shared.Folder(_topic.Name));
        HashSet<StreamId> streams = [];
        for (int round = 0; round < 50; round++)
        {
            await using Publisher holder = await client.OpenPublisherAsync(_topic);
            streams.Add((await RunAsync(client, round)).Stream);
            streams.Add((await holder.PublishAsync("held", Clients.Deadline)).Batch.Header.Id);
        }

        Assert.InRange(streams.Count, 2, 40);
    }

    [Fact]
    public async Task P9_rolling_updates_keep_the_order()
    {
        await using BftClient client = shared.Cluster.Connect();
        Publisher? old = null;
        for (int run = 0; run < 6; run++)
        {
            await using Publisher? replaced = old;
            old = await client.OpenPublisherAsync(_topic);
            await old.PublishAsync(BitConverter.GetBytes(run), Clients.Deadline);
        }

        await old!.DisposeAsync();
        Assert.Equal(Enumerable.Range(0, 6), await ReadAllAsync(client));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task P8_a_release_does_not_wait_until_the_keys_rate_has_paid_for_the_last_batch()
    {
        await using LocalCluster cluster = new();
        string key = $"key: \"{cluster.Publisher.PublicKey}\"\n", yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        yaml = yaml.Replace(key, key + "    bytesPerSecond: 100000\n", StringComparison.Ordinal);
        await File.WriteAllTextAsync(cluster.ClusterPath, yaml);
        for (int index = 0; index < 4; index++)
        {
            await cluster.StartAsync(index);
        }

        await cluster.AllAckAsync();
        await using BftClient client = cluster.Connect();
        await using (Publisher first = await client.OpenPublisherAsync(_topic))
        {
            await first.PublishAsync(new byte[300_000], Clients.Deadline);
        }

        Assert.False((await RunAsync(client, 0)).Sequence.IsFirst);
    }

    /// <summary>One run in a thousand ends as if killed: without a release, and with a second message on its way.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task P9_many_short_runs_of_one_key_need_few_streams_and_lose_nothing()
    {
        (int runs, int atOnce) = TestRun.Size((400, 8), (100_000, 50));
        await using BftClient client = shared.Cluster.Connect();
        ConcurrentDictionary<StreamId, bool> streams = [];

        await Parallel.ForAsync(0, runs, new ParallelOptions { MaxDegreeOfParallelism = atOnce }, async (run, _) =>
        {
            streams[(await (run % 1000 == 100 ? RunAndDieAsync(run) : RunAsync(client, run))).Stream] = true;
        });

        int stored = (await client.GetHeadAsync(_topic, Clients.Deadline)).Positions.Keys.Union(streams.Keys).Count();
        output.WriteLine($"{runs} runs, {stored} streams");
        Assert.InRange(stored, 1, TestRun.Size(64, 499));
        List<int> read = await ReadAllAsync(client);
        Assert.Distinct(read);
        Assert.Equal(Enumerable.Range(0, runs), read.Where(number => number >= 0).Order());
    }

    private async Task<MessagePosition> RunAndDieAsync(int number)
    {
        await using BftClient client = BftClient.Connect(
            new BftClientOptions { Cluster = shared.Cluster.File, Identity = new RefusingReleases(shared.Cluster.Publisher) });
        PublisherOptions options = new() { DisposeTimeout = TimeSpan.FromMilliseconds(number / 1000), AllowLossOnDispose = true };
        await using Publisher publisher = await client.OpenPublisherAsync(_topic, options);
        PublishedMessage published = await publisher.PublishAsync(BitConverter.GetBytes(number), Clients.Deadline);
        await publisher.SendAsync(new Message(BitConverter.GetBytes(-number)), Clients.Deadline);
        return published.MessagePosition;
    }

    private async Task<MessagePosition> RunAsync(BftClient client, int number, PublisherOptions? options = null)
    {
        await using Publisher publisher = await client.OpenPublisherAsync(_topic, options);
        PublishedMessage published = await publisher.PublishAsync(BitConverter.GetBytes(number), Clients.Deadline);
        return new MessagePosition(published.Batch.Header.Id, published.Sequence, 0);
    }

    private async Task<List<int>> ReadAllAsync(BftClient client)
    {
        await using Subscription all = await client.SubscribeAsync(_topic, new() { UntilEnd = true }, Clients.Deadline);
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(TestRun.Size(2, 20)));
        return await all.Select(delivery => BitConverter.ToInt32(delivery.Message.Payload.Span)).ToListAsync(deadline.Token);
    }

    private sealed class RefusingReleases(ISigner key) : ISigner
    {
        public PublicKey PublicKey => key.PublicKey;

        public Signature Sign(ReadOnlySpan<byte> message) =>
            message.StartsWith("bft.release"u8) ? throw new InvalidOperationException("The process is gone.") : key.Sign(message);
    }
}
