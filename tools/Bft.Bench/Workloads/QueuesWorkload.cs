using Bft.Bench.Load;
using Bft.Bench.Peers;
using Bft.Bench.Queues;
using Bft.Bench.Results;

namespace Bft.Bench;

/// <summary>Measures a work queue's rate, and how well it spreads uneven jobs, in turn with RabbitMQ's if that is asked for.</summary>
/// <remarks>Both systems run all the time, so that their turns are close together and meet the same load of the machine.</remarks>
internal static class QueuesWorkload
{
    public const string Name = "queues";

    private const int ManyWorkers = 100;

    private static readonly TimeSpan FirstWarmUp = TimeSpan.FromSeconds(30);

    /// <summary>Of 50 jobs, 45 take 10 ms, four take 200 ms, and one takes 2 s.</summary>
    private static readonly TimeSpan[] Mix =
        [.. Enumerable.Range(0, 50).Select(index => TimeSpan.FromMilliseconds(index < 45 ? 10 : index < 49 ? 200 : 2000))];

    public static async Task RunAsync(BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        bool hasRabbit = options.HasPeers && RabbitNodes.Program is not null;
        if (options.HasPeers)
        {
            output.Noted(hasRabbit
                ? $"rabbitmq is {RabbitNodes.Version}: a quorum queue on 3 nodes, no TLS, an ack for each job. "
                    + "The prefetch is the default for the rate, and 1 for the uneven jobs."
                : RabbitNodes.LeftOut);
        }

        try
        {
            output.Doing($"{Name}: starting");
            await using IJobQueue? rabbit = hasRabbit ? await RabbitJobQueue.StartAsync(cancellationToken) : null;
            await using BftJobQueue bft = await BftJobQueue.StartAsync(options.Witnesses, cancellationToken);
            Payloads payloads = new(options.Seed, options.Size);
            Contender own = new("bft", new JobRun(bft, payloads));
            Contender? peer = rabbit is null ? null : new("rabbitmq", new JobRun(rabbit, payloads));
            await MeasureAsync(peer is null ? [own] : [own, peer], options, output, cancellationToken);
            Figure[] crowds = [.. await CrowdAsync(10), .. await CrowdAsync(1000)];
            output.Measured(new BenchCase(Name, own.Name, [.. FiguresOf(own, options), .. crowds, .. peer is null ? [] : Ratios(own, peer)]));
            if (peer is not null)
            {
                output.Measured(new BenchCase(Name, peer.Name, FiguresOf(peer, options)));
            }

            async Task<Figure[]> CrowdAsync(int workers)
            {
                output.Doing($"{Name}: {workers} workers with jobs of a second", options.RunTime);
                (double rate, double cpuMs) = await own.Run.CrowdAsync(workers, options.WarmUp, options.Time, bft.CpuSeconds, cancellationToken);
                return
                [
                    new($"secondJobsPerSecond{workers}", $"jobs of 1 s per second, {workers} workers", rate),
                    new($"secondJobCpuMs{workers}", "processor time for each (ms)", cpuMs, "N2"),
                ];
            }
        }
        catch (Exception error) when (error is PeerFailedException or RabbitMQ.Client.Exceptions.RabbitMQClientException)
        {
            throw new LoadFailedException($"RabbitMQ could not be measured. {error.Message}");
        }
    }

    private static async Task MeasureAsync(Contender[] all, BenchOptions options, IBenchOutput output, CancellationToken cancellationToken)
    {
        foreach (Contender each in options.IsWarmedFirst ? all : [])
        {
            output.Doing($"{Name}: warming up {each.Name}", FirstWarmUp);
            await each.Run.RateAsync(1, TimeSpan.Zero, FirstWarmUp, cancellationToken);
        }

#pragma warning disable CA5394 // The order of the jobs is no secret.
        Random random = new(options.Seed);
        TimeSpan[] lengths = UnevenJobs(options);
        for (int round = 1; round <= options.Rounds; round++)
        {
            random.Shuffle(lengths);
#pragma warning restore CA5394
            foreach (Contender each in all)
            {
                output.Doing($"{Name}: round {round} of {options.Rounds}, the rate of {each.Name}", options.RunTime);
                each.Rates.Add(await each.Run.RateAsync(1, options.WarmUp, options.Time, cancellationToken));
            }

            foreach (Contender each in all)
            {
                output.Doing($"{Name}: round {round} of {options.Rounds}, {ManyWorkers} workers on {each.Name}", options.RunTime);
                each.RatesOfMany.Add(await each.Run.RateAsync(ManyWorkers, options.WarmUp, options.Time, cancellationToken));
            }

            foreach (Contender each in all)
            {
                output.Doing($"{Name}: round {round} of {options.Rounds}, uneven jobs on {each.Name}", options.Time);
                each.Seconds.Add(await each.Run.FinishAsync(lengths, cancellationToken));
            }
        }
    }

    /// <summary>Returns enough jobs to keep the workers busy for the time of a measurement.</summary>
    private static TimeSpan[] UnevenJobs(BenchOptions options)
    {
        int repeats = (int)Math.Ceiling(options.Time.TotalSeconds * JobRun.Workers / Mix.Sum(length => length.TotalSeconds));
        return [.. Enumerable.Repeat(Mix, Math.Max(1, repeats)).SelectMany(mix => mix)];
    }

    private static Figure[] FiguresOf(Contender contender, BenchOptions options) =>
    [
        new("payloadBytes", "payload (bytes)", options.Size),
        new("rounds", "rounds", options.Rounds),
        new("ackedPerSecond", "acknowledged jobs/s, one worker", FaultyWorkload.Median(contender.Rates)),
        new("ackedPerSecondOfMany", $"the same, {ManyWorkers} workers", FaultyWorkload.Median(contender.RatesOfMany)),
        new("unevenJobs", "uneven jobs", UnevenJobs(options).Length),
        new("unevenWorkSeconds", "their work for each of 3 workers (s)", UnevenJobs(options).Sum(job => job.TotalSeconds) / JobRun.Workers, "N2"),
        new("unevenSeconds", "time to finish them (s)", FaultyWorkload.Median(contender.Seconds), "N2"),
    ];

    private static Figure[] Ratios(Contender own, Contender peer) =>
    [
        new("ackedRatioToRabbitmq", "jobs/s, bft / rabbitmq", FaultyWorkload.RatioOfMedians(own.Rates, peer.Rates), "N2"),
        new("manyRatioToRabbitmq", $"the same, {ManyWorkers} workers", FaultyWorkload.RatioOfMedians(own.RatesOfMany, peer.RatesOfMany), "N2"),
        new("unevenRatioToRabbitmq", "time, bft / rabbitmq", FaultyWorkload.RatioOfMedians(own.Seconds, peer.Seconds), "N2"),
    ];

    private sealed record Contender(string Name, JobRun Run)
    {
        public List<double> Rates { get; } = [];

        public List<double> RatesOfMany { get; } = [];

        public List<double> Seconds { get; } = [];
    }
}
