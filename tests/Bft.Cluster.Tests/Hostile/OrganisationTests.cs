using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Cluster.Tests.Hostile;

/// <summary>The organisation acme works on while another goes to all limits. BFT_GREEDY_SECONDS sets the duration.</summary>
[Trait("Category", "Long")]
public sealed class OrganisationTests(ITestOutputHelper output) : IAsyncLifetime
{
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(
        int.Parse(Environment.GetEnvironmentVariable("BFT_GREEDY_SECONDS") ?? "60", CultureInfo.InvariantCulture));

    private static readonly Topic Visits = new("acme/visits");

    private readonly ConcurrentQueue<(string What, double Seconds)> _times = new();
    private readonly ConcurrentQueue<string> _notices = new();
    private readonly Stopwatch _clock = new();
    private ProcessCluster _cluster = null!;

    private bool IsOver => _clock.Elapsed > Duration;

    private ChildProcess[] Witnesses => [.. ClusterFolder.Witnesses.Select(index => _cluster[index])];

    public async ValueTask InitializeAsync()
    {
        _cluster = await ProcessCluster.MadeAsync("client");
        IEnumerable<string> lines = (await File.ReadAllLinesAsync(_cluster.ClusterPath)).Select(line =>
            line.StartsWith("  - {name: \"default\"", StringComparison.Ordinal) ? Entry("acme") + Entry(GreedyOrganisation.Name) : line);
        await File.WriteAllLinesAsync(_cluster.ClusterPath, lines);
        _cluster.Read();
        await _cluster.WhenServingAsync(
            [.. ClusterFolder.Witnesses.Select(index => _cluster.Launch(index, "DOTNET_GCHeapHardLimit=0x10000000"))]);

        static string Entry(string name) =>
            $"  - {{name: {name}, topics: [\"{name}/*\"], admins: [\"{GreedyOrganisation.KeyOf($"admin@{name}").PublicKey}\"]}}\n";
    }

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    [Fact]
    public async Task D8_an_organisation_that_goes_to_all_limits_ends_no_witness_and_costs_another_no_message()
    {
        await using BftClient admin = Connect("admin"), alice = Connect("alice");
        await admin.Directory.ChangeAsync(
            edit =>
            {
                edit.AddClient(EntryOf("alice"));
                edit.SetTopic(new DirectoryTopic("acme/*", ["*@acme"], ["*@acme"]));
                edit.SetTopic(new DirectoryTopic("acme/open", ["*"], ["*@acme"]));
            },
            ProcessCluster.Deadline);

        // The runtime compiles these steps on their first use, which is no delay that the other organisation causes.
        await AddAndRemoveAsync(admin, "rehearsal");
        _times.Clear();
        ChildProcess greedy = _cluster.Start(
            Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet",
            ["exec", typeof(OrganisationTests).Assembly.Location, TestParty.Option, _cluster.Folder.Root, GreedyOrganisation.Name]);
        await greedy.SaysAsync(GreedyOrganisation.Begun);
        _clock.Start();
        try
        {
            Task work = Task.WhenAll(
                PublishAndReadAsync(alice, "acme/orders", bytes: 100, pauseMs: 50),
                PublishAndReadAsync(alice, "acme/files", bytes: 1_000_000, pauseMs: 3000),
                PublishAndReadAsync(alice, "acme/open", bytes: 100, pauseMs: 500),
                PublishAndReadAsync(alice, "inbox/alice@acme", bytes: 100, pauseMs: 500),
                AddAndRemoveAsync(admin));
            await _cluster.UntilAsync("the time is over", () => IsOver, [.. Witnesses, greedy]);
            greedy.Input.BaseStream.Close();
            await _cluster.UntilAsync("acme has finished", () => work.IsCompleted, Witnesses);
            await work;
            Assert.All(Witnesses, witness =>
                Assert.False(witness.HasExited || witness.CountOf("OutOfMemory") > 0, witness.ToString()));
        }
        finally
        {
            greedy.Input.BaseStream.Close();
            await greedy.EndedAsync();
            Report(greedy);
        }
    }

    private async Task PublishAndReadAsync(BftClient client, string topic, int bytes, int pauseMs)
    {
        await using Publisher publisher = await client.OpenPublisherAsync(new Topic(topic), null, ProcessCluster.Deadline);
        await using Subscription subscription = await client.SubscribeAsync(new Topic(topic), null, ProcessCluster.Deadline);
        using CancellationTokenSource late = new();
        await using IAsyncEnumerator<Delivery> deliveries = subscription.GetAsyncEnumerator(late.Token);
        while (!IsOver)
        {
            byte[] payload = RandomNumberGenerator.GetBytes(bytes);
            late.CancelAfter(ProcessCluster.Patience);
            await TimeAsync($"publish to {topic}", async () => await publisher.PublishAsync(new Message(payload), late.Token));
            await TimeAsync($"read from {topic}", async () =>
            {
                do
                {
                    Assert.True(await deliveries.MoveNextAsync());
                }
                while (deliveries.Current.Publisher != client.Identity);
            });
            Assert.True(deliveries.Current.Message.Payload.Span.SequenceEqual(payload), $"A message of {topic} is lost.");
            await Task.Delay(pauseMs);
        }
    }

    private async Task AddAndRemoveAsync(BftClient admin)
    {
        for (int number = 0; !IsOver; number++)
        {
            await AddAndRemoveAsync(admin, $"visitor{number}");
            await Task.Delay(2000);
        }
    }

    private async Task AddAndRemoveAsync(BftClient admin, string name)
    {
        await TimeAsync("addition", () => admin.Directory.ChangeAsync(edit => edit.AddClient(EntryOf(name)), ProcessCluster.Deadline));
        await using BftClient visitor = Connect(name);
        await TimeAsync("first publish of a new client", () => VisitAsync(visitor));

        TaskCompletionSource[] opened = [.. ClusterFolder.Witnesses.Select(_ => new TaskCompletionSource())];
        Task refused = WhenRefusedAsync(name, opened);
        await Task.WhenAny(refused, Task.WhenAll(opened.Select(call => call.Task)));
        Assert.False(refused.IsCompleted, $"The calls of {name} have ended before its removal. {refused.Exception}");

        // The command goes on after the key has lost its rights, because it also purges the client's mailboxes.
        await Task.WhenAll(
            TimeAsync("whole command of a removal", () =>
                admin.Directory.ChangeAsync(edit => edit.RemoveClient(name), ProcessCluster.Deadline)),
            TimeAsync("removal", () => refused));
        await Assert.ThrowsAnyAsync<BftException>(() => VisitAsync(visitor));

        static async Task VisitAsync(BftClient visitor)
        {
            await using Publisher publisher = await visitor.OpenPublisherAsync(Visits, null, ProcessCluster.Deadline);
            await publisher.PublishAsync(new Message("hello"u8.ToArray()), ProcessCluster.Deadline);
        }
    }

    /// <summary>Opens a call of a client at each witness, and waits until n - f witnesses have ended theirs.</summary>
    private async Task WhenRefusedAsync(string name, TaskCompletionSource[] opened)
    {
        await foreach (Task refused in Task.WhenEach(ClusterFolder.Witnesses.Select(WaitAsync)).Take(ProcessCluster.Count - 1))
        {
            await refused;
        }

        async Task WaitAsync(int witness)
        {
            using RawClient client = new(_cluster, witness);
            using Ed25519Signer key = GreedyOrganisation.KeyOf($"{name}@acme");
            RpcException ended = await Assert.ThrowsAsync<RpcException>(async () =>
            {
                using RawCall<IFetchRequest, IFetchReply> call = await client.OpenAsync(client.Witness.Fetch(default), key);
                opened[witness].SetResult();
                await call.NextAsync<FetchedFrame>();
            });
            opened[witness].TrySetResult();
            Assert.True(ended.StatusCode == StatusCode.PermissionDenied, ended.Message);
        }
    }

    private async Task TimeAsync(string what, Func<Task> step)
    {
        long begun = Stopwatch.GetTimestamp();
        try
        {
            await step();
        }
        finally
        {
            _times.Enqueue((IsOver ? $"{what}, ended after the load" : what, Stopwatch.GetElapsedTime(begun).TotalSeconds));
        }
    }

    private void Report(ChildProcess greedy)
    {
        ILookup<string, double> times = _times.ToLookup(time => time.What, time => time.Seconds);
        output.WriteLine($"Removals (the target is 5 s): {string.Join(", ", times["removal"].Select(seconds => $"{seconds:0.0} s"))}");
        foreach (IGrouping<string, double> step in times.OrderBy(step => step.Key, StringComparer.Ordinal))
        {
            double[] sorted = [.. step.Order()];
            output.WriteLine($"{step.Key}: {sorted.Length} times, median {sorted[sorted.Length / 2]:0.00} s, slowest {sorted[^1]:0.00} s");
        }

        output.WriteLine("The most frequent notices of acme's clients:");
        foreach ((string notice, int count) in _notices.CountBy(notice => notice).OrderByDescending(one => one.Value).Take(20))
        {
            output.WriteLine($"{count,8} {notice}");
        }

        output.WriteLine($"The other organisation, in {Duration.TotalSeconds:0} s:\n{string.Join('\n', greedy.Output)}");
    }

    private DirectoryClient EntryOf(string name) =>
        DirectoryClient.Sign($"{name}@acme", GreedyOrganisation.KeyOf($"{name}@acme"), _cluster.File.Committee.Cluster);

    private BftClient Connect(string name) => BftClient.Connect(new BftClientOptions
    {
        Cluster = _cluster.File,
        Identity = GreedyOrganisation.KeyOf($"{name}@acme"),
        OnNotice = notice => _notices.Enqueue($"{name}: {(notice as WitnessLost)?.Reason ?? notice.GetType().Name}"),
    });
}
