using System.Globalization;
using Bft.Bench.Load;
using Bft.Bench.Peers;
using Bft.Bench.Results;
using Bft.Bench.Running;

namespace Bft.Bench;

/// <summary>The same messages through Bft and through what people use today, in turn, each freshly started and alone: one publisher, one consumer, windows from 1 to 100,000 messages in flight, and one message alone.</summary>
internal static class PeersWorkload
{
    public const string Throughput = "throughput";
    public const string Latency = "latency";

    private const int WarmUpWindow = 1000;

    private static readonly int[] UsualSizes = [100, 1024];

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        Peer[] peers = [.. await Peer.FindAsync(options.BftSmart, output, cancellationToken)];
        Peer bft = Peer.Bft(options.Witnesses);
        foreach (int size in options.Sizes.Count > 0 ? options.Sizes : UsualSizes)
        {
            Payloads payloads = new(options.Seed, size);
            Dictionary<Peer, Score> scores = [];
            string workload = $"peers, {ClosedLoopWorkload.SizeName(size)}";
            for (int round = 1; round <= options.Rounds; round++)
            {
                foreach (Peer contender in peers.Prepend(bft))
                {
                    scores.TryAdd(contender, new Score());
                    string title = string.Create(CultureInfo.InvariantCulture, $"{workload}: round {round} of {options.Rounds}, {contender.Name}");
                    await MeasureAsync(contender, payloads, scores[contender], title, options, output, cancellationToken);
                }
            }

            Figure[] setting = [new("payloadBytes", "payload (bytes)", size), new("rounds", "rounds", options.Rounds)];
            output.Measured(new BenchCase(workload, bft.Name, [new("witnesses", "witnesses (n)", options.Witnesses), .. setting, .. scores[bft].Figures(), .. peers.SelectMany(peer => scores[bft].RatiosTo(scores[peer], peer.Name, peer.Id))]));
            foreach (Peer peer in peers)
            {
                output.Measured(new BenchCase(workload, peer.Name, [.. setting, .. scores[peer].Figures()]));
            }

            output.EndTables();
        }
    }

    /// <summary>One turn. A peer that fails at something is started anew for the rest; Bft may not fail.</summary>
    private static async Task MeasureAsync(Peer contender, Payloads payloads, Score score, string title, BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        IContender? started = null;
        try
        {
            if (options.Workloads.Contains(Throughput, StringComparer.Ordinal))
            {
                await SweepAsync();
            }

            if (options.Workloads.Contains(Latency, StringComparer.Ordinal))
            {
                await StepAsync("one alone", async running =>
                    score.Add(await ContenderRun.AloneAsync(running, options.WarmUp, options.Time, cancellationToken)));
            }
        }
        finally
        {
            await (started?.DisposeAsync() ?? ValueTask.CompletedTask);
        }

        async Task SweepAsync()
        {
            LoadSweep sweep = new();
            foreach (int window in LoadSweep.Windows)
            {
                string what = string.Create(CultureInfo.InvariantCulture, $"{window:N0} in flight");
                bool continues = true; // A failure may pass, and must not cost a peer its best window.
                await StepAsync(what, async running =>
                {
                    Rate rate = await ContenderRun.RateAsync(running, window, options.WarmUp, options.Time, cancellationToken);
                    score.Add(window, rate);
                    continues = sweep.ContinuesAfter(window, rate.PerSecond);
                });
                if (!continues && window < LoadSweep.Windows[^1])
                {
                    output.Noted($"{title}: the rate fell with {what}, so larger windows are left out.");
                    return;
                }
            }
        }

        async Task StepAsync(string what, Func<IContender, Task> run)
        {
            try
            {
                if (started is null)
                {
                    output.Doing($"{title}: starting");
                    started = await contender.StartAsync(payloads, cancellationToken);
                    TimeSpan first = FirstWarmUp(options);
                    output.Doing($"{title}: warming up", first);
                    await ContenderRun.RateAsync(started, WarmUpWindow, TimeSpan.Zero, first, cancellationToken);
                }

                output.Doing($"{title}: {what}", options.RunTime);
                await run(started);
            }
            catch (Exception error) when (contender.MayFail && !cancellationToken.IsCancellationRequested)
            {
                output.Noted($"{title}, {what}: the measurement failed. {error.Message}");
                await (started?.DisposeAsync() ?? ValueTask.CompletedTask);
                started = null;
            }
        }
    }

    /// <summary>All systems get the same time. It is longer if some servers compile their code while they run.</summary>
    private static TimeSpan FirstWarmUp(BenchOptions options) => options.IsWarmedFirst
        ? TimeSpan.FromSeconds(MeasuredProgram.IsNative && options.BftSmart is null ? 10 : 30)
        : options.WarmUp;
}
