using System.Globalization;
using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Results;
using Bft.Bench.Running;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Bench;

/// <summary>What a stream costs a witness that nobody publishes in any more: resident memory before and after many of them, a message in each.</summary>
internal static class IdleStreamsWorkload
{
    private const string Name = "idle-streams";

    /// <summary>Publishers open at a time: a key may have 128 calls, and those that end are not gone at once.</summary>
    private const int AtOnce = 64;

    /// <summary>Streams that are opened before, so that code and buffers are there when anything is compared.</summary>
    private const int WarmMax = 2000;

    /// <summary>Streams under one key: witnesses keep 65,536 (docs/design/protocol.md, C3).</summary>
    private const int KeyStreams = 50_000;

    /// <summary>With a second more for each, by then witnesses have given back what the load left behind (docs/reference/sizing.md).</summary>
    private const int RestSeconds = 15;

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        output.Doing(Name);
        int warm = Math.Min(options.Streams / 4, WarmMax);
        int keys = 1 + ((warm + options.Streams) / KeyStreams);
        await using BenchCluster cluster = await BenchCluster.StartAsync(options.Witnesses, hasSlowLinks: false, cancellationToken, publishers: keys);
        BftClient[] clients = [.. Enumerable.Range(0, keys).Select(key => cluster.Connect(BenchCluster.PublisherName(key)))];
        Payloads payloads = new(options.Seed, options.Size);

        int opened = 0;
        await OpenAsync(warm);
        long[] before = await AtRestAsync();
        await OpenAsync(options.Streams);
        long[] busy = Resident(cluster);
        long[] after = await AtRestAsync();

        output.Measured(new BenchCase(Name, string.Create(CultureInfo.InvariantCulture, $"{options.Streams} streams"), [
            .. ClosedLoopWorkload.Describe(cluster, options.Size),
            new("streams", "streams", options.Streams),
            new("residentBytesPerStream", "resident bytes per stream, mean of the witnesses", after.Zip(before, (late, early) => late - early).Average() / options.Streams),
            new("residentMebibytes", "resident memory of a witness at the end (MiB, max)", after.Max() / 1024.0 / 1024.0),
            new("residentMebibytesBeforeRest", "the same before it came to rest", busy.Max() / 1024.0 / 1024.0),
        ]));

        async Task<long[]> AtRestAsync()
        {
            TimeSpan rest = options.IsWarmedFirst ? TimeSpan.FromSeconds(RestSeconds + options.Witnesses) : options.WarmUp;
            output.Doing($"{Name}: coming to rest", rest);
            await Task.Delay(rest, Monotonic.Time, cancellationToken);
            return Resident(cluster);
        }

        async Task OpenAsync(int count)
        {
            int end = opened + count;
            await Parallel.ForEachAsync(Enumerable.Range(opened, count), new ParallelOptions { MaxDegreeOfParallelism = AtOnce, CancellationToken = cancellationToken }, async (index, token) =>
            {
                byte[] payload = new byte[options.Size];
                payloads.Write(index, payload);
                Topic topic = new(string.Create(CultureInfo.InvariantCulture, $"idle.{index}"));
                await using Publisher publisher = await clients[index % keys].OpenPublisherAsync(topic, new PublisherOptions { KeepJournal = false, ReuseStreams = false }, token);
                await publisher.PublishAsync(new Message(payload), token);
                output.Doing(string.Create(CultureInfo.InvariantCulture, $"{Name}: {Interlocked.Increment(ref opened)} streams"));
            });
            opened = end;
        }
    }

    private static long[] Resident(BenchCluster cluster) => [.. cluster.Witnesses.Select(witness => ProcessUsage.Of(witness!.Id)?.ResidentBytes ?? 0)];
}
