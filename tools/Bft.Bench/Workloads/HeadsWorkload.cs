using System.IO.Pipelines;
using Bft.Bench.Measuring;
using Bft.Bench.Results;
using Bft.Bench.Running;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Bench;

/// <summary>Times the signed heads of one topic with many streams, in turn with the search for its end.</summary>
internal static class HeadsWorkload
{
    public const string Name = "heads";

    private const int Keys = 32;
    private const int Rounds = 5;

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        output.Doing($"{Name}: publishing");
        Topic topic = new(Name);
        await using BenchCluster cluster = await BenchCluster.StartAsync(options.Witnesses, hasSlowLinks: false, cancellationToken, publishers: Keys);
        BftClient[] clients = [.. Enumerable.Range(0, Keys).Select(key => cluster.Connect(BenchCluster.PublisherName(key)))];
        await Task.WhenAll(Enumerable.Range(0, Keys).Select(PublishAsync));

        output.Doing(Name);
        List<double> heads = [], ends = [];
        for (int round = 0; round < Rounds; round++)
        {
            heads.Add(await TimeHeadsAsync(clients[round], topic, cancellationToken));
            long begun = Monotonic.Now;
            await clients[round].GetHeadAsync(topic, cancellationToken);
            ends.Add(Monotonic.Since(begun).TotalMilliseconds);
        }

        output.Measured(new BenchCase(Name, FormattableString.Invariant($"{options.Streams} streams"), [
            new("streams", "streams", options.Streams),
            new("headsMilliseconds", "getting and verifying the heads (ms, median)", heads.Order().ElementAt(Rounds / 2)),
            new("endMilliseconds", "finding the topic's end (ms, median)", ends.Order().ElementAt(Rounds / 2)),
        ]));

        async Task PublishAsync(int key)
        {
            for (int stream = key; stream < options.Streams; stream += Keys)
            {
                PublisherOptions once = new() { KeepJournal = false, ReuseStreams = false };
                await using Publisher publisher = await clients[key].OpenPublisherAsync(topic, once, cancellationToken);
                await publisher.PublishAsync(Name, cancellationToken);
            }
        }
    }

    /// <summary>A feed's first byte leaves when its first heads are verified.</summary>
    private static async Task<double> TimeHeadsAsync(BftClient client, Topic topic, CancellationToken cancellationToken)
    {
        using ProofRelay relay = new(client);
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Pipe pipe = new();
        long begun = Monotonic.Now;
        Task feed = relay.WriteFeedAsync(new Cursor(topic), pipe.Writer.AsStream(), over.Token);
        await await Task.WhenAny(feed, pipe.Reader.ReadAsync(over.Token).AsTask());
        TimeSpan taken = Monotonic.Since(begun);
        await over.CancelAsync();
        await feed.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return taken.TotalMilliseconds;
    }
}
