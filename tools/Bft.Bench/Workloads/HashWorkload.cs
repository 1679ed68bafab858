using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Results;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Verification;

namespace Bft.Bench;

/// <summary>Computes the root of a 2 MiB body as Bft does, in turn with the framework's SHA-256 of one chunk at a time.</summary>
internal static class HashWorkload
{
    public const string Name = "hash";
    private const int BodyBytes = 2 * 1024 * 1024;

    public static Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        TimeSpan time = options.Time / 5;
        output.Doing(Name, time);
        (byte[] body, ChunkTable table) = BodyOf(options);
        (Histogram chosen, Histogram framework) = (new(), new());
        for (long end = Monotonic.In(time); chosen.Count < options.Rounds || Monotonic.Now < end;)
        {
            cancellationToken.ThrowIfCancellationRequested();
            long begun = Monotonic.Now;
            Digest root = BodyRoot.Of(body, table);
            long between = Monotonic.Now;
            Digest expected = Merkle.Root([
                Merkle.LeafHash(body.AsSpan(0, table.Length)),
                .. table.Entries.Select(entry => Merkle.LeafHash(body.AsSpan(entry.Offset, entry.Length)))]);
            framework.Record(Monotonic.Now - between);
            chosen.Record(between - begun);
            if (root != expected)
            {
                throw new LoadFailedException($"The hash method '{Merkle.HashMethod}' and the framework give different digests.");
            }
        }

        output.Measured(new BenchCase(Name, Merkle.HashMethod,
        [
            new("megabytesPerSecond", "hashing a body (MB/s)", 1e3 * body.Length / chosen.Quantile(0.5)),
            new("frameworkMegabytesPerSecond", "with the framework (MB/s)", 1e3 * body.Length / framework.Quantile(0.5)),
            new("ratio", "ratio", (double)framework.Quantile(0.5) / chosen.Quantile(0.5), "N2"),
        ]));
        return Task.CompletedTask;
    }

    private static (byte[] Body, ChunkTable Table) BodyOf(BenchOptions options)
    {
        BodyBuilder builder = new(ClusterLimits.Default);
        Payloads payloads = new(options.Seed, options.Size);
        byte[] payload = new byte[options.Size];
        do
        {
            payloads.Write(builder.Count, payload);
        }
        while (builder.TryAdd(new Message(payload)) && builder.BodyLength < BodyBytes);

        byte[] body = new byte[builder.BodyLength];
        BodyDescription description = builder.Build(body);
        return ChunkTable.TryRead(body, description.MessageCount, ClusterLimits.Default.TableBytesMax, out ChunkTable? table)
            ? (body, table)
            : throw new InvalidOperationException("The body has no legal table.");
    }
}
