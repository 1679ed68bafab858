using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Cluster.Tests.Hostile;

/// <summary>An organisation that goes to all limits of the test's witnesses at once, in a process of its own.</summary>
/// <remarks>It runs until its standard input closes, and then prints what it has sent and how it was refused.</remarks>
internal sealed class GreedyOrganisation(ProcessCluster cluster)
{
    public const string Name = "greedy";
    public const string Begun = "The load has begun.";

    private const int Keys = 1000;
    private const int SlowKeys = 40;
    private const int CallsPerConnection = 60;

    private static readonly IPAddress Address = IPAddress.Parse("127.0.0.2");
    private static readonly int[] All = [.. ClusterFolder.Witnesses];
    private static readonly byte[] Tiny = [1];

    private readonly byte[] _large = RandomNumberGenerator.GetBytes(2_000_000);
    private readonly Ed25519Signer _admin = KeyOf($"admin@{Name}");
    private readonly Ed25519Signer[] _keys = [.. Enumerable.Range(0, Keys).Select(number => KeyOf($"{number}@{Name}"))];
    private readonly ConcurrentDictionary<string, int> _counts = new();
    private readonly ConcurrentDictionary<(string Load, int Witness), Lazy<RawClient>> _connections = new();
    private int _number;

    private ClusterId Id => cluster.File.Committee.Cluster;

    private Ed25519Signer AnyKey => _keys[Random.Shared.Next(SlowKeys, Keys)];

    public static Ed25519Signer KeyOf(string name) => new(SHA256.HashData(Encoding.UTF8.GetBytes(name)));

    public async Task RunAsync()
    {
        await AddClientsAsync();
        await SendAsync("large batches", AnyKey, All, Stream("greedy/large", 12, () => _large));
        Publish();

        // The publishers get their calls first, or the other loads would leave them none.
        await Task.Delay(3000);
        await Console.Error.WriteLineAsync(Begun);
        foreach (int witness in All)
        {
            Repeat(60, _ => SubscribeAsync("unread subscriptions", witness, "greedy/large", withBodies: true, reads: false));
            Repeat(2, _ => SubscribeAsync("read subscriptions", witness, "greedy/large", withBodies: true, reads: true));
            Repeat(256, part => SubscribeAsync($"watches/{part}", witness, "greedy/streams", withBodies: false, reads: true));
            Repeat(1000, part => IdleAsync($"idle calls/{part}", witness));
            Repeat(6, _ => SayNoHelloAsync(witness));
        }

        await Task.Run(Console.In.ReadToEnd);
        foreach ((string what, int count) in _counts.ToArray().OrderBy(entry => entry.Key, StringComparer.Ordinal))
        {
            Console.WriteLine($"{count,8} {what}");
        }
    }

    private async Task AddClientsAsync()
    {
        await using BftClient admin = BftClient.Connect(new BftClientOptions { Cluster = cluster.File, Identity = _admin });
        await admin.Directory.ChangeAsync(edit =>
        {
            edit.SetTopic(new DirectoryTopic("greedy/*", ["*@greedy"], ["*@greedy"]));
            foreach ((int number, Ed25519Signer key) in _keys.Index())
            {
                edit.AddClient(DirectoryClient.Sign($"k{number}@{Name}", key, Id) with { BytesPerSecond = number < SlowKeys ? 1000 : null });
            }
        });
    }

    private void Publish()
    {
        string[] list = [.. Enumerable.Repeat("x", 256)];
        string directory = ClusterDirectory.Topic.Name;
        byte[] Records() => Change(20, number => new DirectoryTopic($"greedy/{number}", list, list));
        byte[] Removals() => Change(128, number => new Removal(EntryKind.Client, $"gone{number}@{Name}"));
        byte[] Same() => Change(1, _ => new DirectoryTopic("greedy/*", ["*@greedy"], ["*@greedy"]));
        Repeat(1, _ => SendAsync("directory records", _admin, All, Streams(1000, directory, 50, Records), pauseMs: 200));
        Repeat(1, _ => SendAsync("directory removals", _admin, All, Streams(1000, directory, 50, Removals), pauseMs: 200));
        Repeat(1, _ => SendAsync("directory streams", _admin, All, Streams(int.MaxValue, directory, 1, Same), pauseMs: 50));
        Repeat(4, _ => SendAsync("streams", AnyKey, All, Streams(int.MaxValue, "greedy/streams", 1, () => Tiny), pauseMs: 50));
        Repeat(2, _ => SendAsync("tiny batches", AnyKey, All, Streams(int.MaxValue, "greedy/tiny", 256, () => Tiny), pauseMs: 20));
        Repeat(1, _ => SendAsync("large batches", AnyKey, All, Stream("greedy/bulk", int.MaxValue, () => _large), pauseMs: 2000));
        Repeat(8, _ => SendAsync("mail", AnyKey, All, Streams(1000, "inbox/alice@acme", 50, () => Tiny), pauseMs: 100));
        Repeat(8, _ => SendAsync("guest messages", AnyKey, All, Streams(1000, "acme/open", 50, () => _large[..1000]), pauseMs: 100));
        foreach (int witness in All)
        {
            Repeat(5, _ => SendAsync("batches for one witness", AnyKey, [witness], Streams(1000, "greedy/lone", 256, () => Tiny)));
        }

        foreach (Ed25519Signer key in _keys[..SlowKeys])
        {
            Repeat(1, async _ =>
            {
                await Task.Delay(Random.Shared.Next(30_000));
                await SendAsync($"waiting batches/{key.PublicKey}", key, All, Stream("greedy/bulk", 2, () => _large), pauseMs: 20_000);
            });
        }
    }

    private byte[] Change(int records, Func<int, DirectoryEntry> entryOf)
    {
        long now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        IEnumerable<DirectoryEntry> entries = Enumerable.Range(0, records).Select(_ => entryOf(Interlocked.Increment(ref _number)));
        return new DirectoryChange(Name, now, [.. entries.Select(entry => new DirectoryRecord(entry, (ulong)now))]).Sign(Id, _admin);
    }

    private static Plan Stream(string topic, int batches, Func<byte[]> payload) => Streams(1, topic, batches, payload);

    private static Plan Streams(int streams, string topic, int batches, Func<byte[]> payload) =>
        new(streams, new Topic(topic), batches, payload);

    private IEnumerable<SignedBatch> BatchesOf(Plan plan, Ed25519Signer key)
    {
        for (int stream = 0; stream < plan.Streams; stream++)
        {
            Chain chain = new(Id, key, plan.Topic);
            Ancestor ancestor = Ancestor.None;
            for (int slot = 0; slot < plan.Batches; slot++)
            {
                SignedBatch batch = chain.Batch((ulong)slot, ancestor, plan.Payload());
                ancestor = Ancestor.Previous(Sha256.Hash(batch.Statement.Span));
                yield return batch;
            }
        }
    }

    private async Task SendAsync(string load, Ed25519Signer key, int[] witnesses, Plan plan, int pauseMs = 20)
    {
        using CancellationTokenSource over = new();
        try
        {
            RawCall<IPublishRequest, IPublishReply>[] calls =
                await Task.WhenAll(witnesses.Select(witness => OpenAsync(ConnectionOf(load, witness), key, over.Token)));
            Task reading = Task.WhenAll(calls.Select(call => ReadAsync(call.ReadAllAsync(over.Token))));

            // A second's batches leave together, so that a busy machine does not lower the rate.
            foreach (SignedBatch[] batches in BatchesOf(plan, key).Chunk(Math.Max(1, 1000 / pauseMs)))
            {
                Task pause = Task.Delay(pauseMs * batches.Length);
                await Task.WhenAll(calls.Select(call => call.WriteAllAsync([.. batches.Select(batch => new BatchFrame(batch))])));
                Count(load, batches.Length);
                await pause;
            }

            await Task.WhenAny(reading, Task.Delay(2000));
        }
        finally
        {
            await over.CancelAsync();
        }
    }

    /// <summary>Asks often, because the idle calls would otherwise take each place that becomes free.</summary>
    private static async Task<RawCall<IPublishRequest, IPublishReply>> OpenAsync(
        RawClient client, Ed25519Signer key, CancellationToken over)
    {
        while (true)
        {
            try
            {
                return await client.OpenAsync(client.Witness.Publish(new CallOptions(cancellationToken: over)), key);
            }
            catch (RpcException refused) when (refused.StatusCode == StatusCode.ResourceExhausted)
            {
                await Task.Delay(1000, over);
            }
        }
    }

    private async Task SubscribeAsync(string load, int witness, string topic, bool withBodies, bool reads)
    {
        RawClient client = ConnectionOf(load, witness);
        using RawCall<ISubscribeRequest, ISubscribeReply> call = await client.OpenAsync(client.Witness.Subscribe(default), AnyKey);
        await call.WriteAsync(new StartFrame(new Topic(topic), StartPosition.Earliest, [], withBodies));
        Count(load);
        await (reads ? ReadAsync(call.ReadAllAsync(CancellationToken.None)) : Task.Delay(20_000));
    }

    private async Task IdleAsync(string load, int witness)
    {
        RawClient client = ConnectionOf(load, witness);
        using RawCall<IPublishRequest, IPublishReply> call = await client.OpenAsync(client.Witness.Publish(default), AnyKey);
        Count("idle calls");

        // Its end gives the other loads a chance.
        await Task.WhenAny(ReadAsync(call.ReadAllAsync(CancellationToken.None)), Task.Delay(Random.Shared.Next(60_000, 180_000)));
    }

    private async Task SayNoHelloAsync(int witness)
    {
        using RawClient client = new(cluster, witness, Address);
        for (int call = 0; call < 20; call++)
        {
            _ = client.Witness.Publish(default);
            Count("calls without a hello");
        }

        await Task.Delay(8000);
    }

    private async Task ReadAsync(IAsyncEnumerable<IFrame> frames)
    {
        await foreach (IFrame frame in frames)
        {
            (frame as BodyFrame)?.BodyOwner?.Dispose();
            if (((frame as RefusalFrame)?.Text ?? (frame as EndFrame)?.Text) is { } why)
            {
                Count($"refused: {why}");
            }
        }
    }

    /// <summary>Runs a load so many times at once, and each again when it ends. A load gets its connection's number.</summary>
    private void Repeat(int times, Func<int, Task> load)
    {
        foreach (int number in Enumerable.Range(0, times))
        {
            _ = Task.Run(async () =>
            {
                // The pauses keep this process from taking the processors that the witnesses run on.
                await Task.Delay(10 * number);
                while (true)
                {
                    try
                    {
                        await load(number / CallsPerConnection);
                    }
                    catch (Exception error)
                    {
                        Count($"ended: {(error as RpcException)?.Status.Detail.Split(". ")[0] ?? error.GetType().Name}");
                    }

                    await Task.Delay(Random.Shared.Next(Math.Min(60_000, 500 * times)));
                }
            });
        }
    }

    private RawClient ConnectionOf(string load, int witness) =>
        _connections.GetOrAdd((load, witness), key => new(() => new RawClient(cluster, key.Witness, Address))).Value;

    private void Count(string what, int more = 1) => _counts.AddOrUpdate(what.Split('/')[0], more, (_, count) => count + more);

    private sealed record Plan(int Streams, Topic Topic, int Batches, Func<byte[]> Payload);
}
