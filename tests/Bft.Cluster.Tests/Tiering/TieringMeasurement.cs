using System.Diagnostics;
using Bft.Cluster.Tests.Hostile;
using Bft.Cluster.Tests.Support;
using Bft.Wire.Frames;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>Compares a cluster with tiering and one without, in turn.</summary>
[Collection(TieredCluster.Collection)]
public sealed class TieringMeasurement
{
    private const int WarmUpMiB = 384;
    private const int MeasuredMiB = 768;

    [MeasurementFact]
    public async Task Publishing_replay_and_memory()
    {
        List<(Figures Local, Figures Tiered)> rounds = [];
        for (int round = 0; round < MeasurementFactAttribute.Rounds; round++)
        {
            rounds.Add((await MeasureAsync(tiered: 0), await MeasureAsync(tiered: 4)));
            MeasurementFactAttribute.Report($"local {rounds[^1].Local}\ntiered {rounds[^1].Tiered}");
        }

        MeasurementFactAttribute.Report($"publishing: {Median(pair => pair.Local.Seconds / pair.Tiered.Seconds):0.00}");
        MeasurementFactAttribute.Report($"publishing, by processor time without the store's: {Median(pair => pair.Local.Cpu / pair.Tiered.Cpu):0.00}");
        MeasurementFactAttribute.Report($"replay: {Median(pair => pair.Local.Replay / pair.Tiered.Replay):0.00}");
        MeasurementFactAttribute.Report(
            $"replay, by processor time of the witness and the store: {Median(pair => pair.Local.ReplayCpu / pair.Tiered.ReplayCpu):0.00}");
        MeasurementFactAttribute.Report($"more memory: {Median(pair => pair.Tiered.PeakMiB - pair.Local.PeakMiB):0} MiB");

        double Median(Func<(Figures Local, Figures Tiered), double> of) => MeasurementFactAttribute.Median(rounds.Select(of));
    }

    private static async Task<Figures> MeasureAsync(int tiered)
    {
        await using TieredCluster made = await TieredCluster.MadeAsync(tiered, "256MiB");
        ProcessCluster cluster = made.Cluster;
        await cluster.StartAsync();
        Blobs old = new(cluster);
        await old.PublishAsync(WarmUpMiB);
        await UploadedAsync();

        (double cpu, Stopwatch time) = (Cpu(), Stopwatch.StartNew());
        await new Blobs(cluster).PublishAsync(MeasuredMiB);
        await UploadedAsync();
        (cpu, double seconds) = (Cpu() - cpu, time.Elapsed.TotalSeconds);

        // The newest segments are still being uploaded, which would take the processors from the replay.
        await Levels.ReachedAsync(cluster);
        for (double before = 0, now; (now = Cpu() + CpuOf(made.Server.ProcessId)) - before > 0.3; before = now)
        {
            await Wait.PassAsync(TimeSpan.FromSeconds(2));
        }

        double replayCpu = CpuOf(cluster[0].Id) + CpuOf(made.Server.ProcessId);
        time.Restart();
        using RawClient raw = new(cluster, 0);
        using RawCall<ISubscribeRequest, ISubscribeReply> call = await raw.SubscribeAsync(old.Topic);
        for (long bytes = 0; bytes < (long)WarmUpMiB << 20;)
        {
            bytes += (await call.NextAsync<BodyFrame>()).Body.Length;
        }

        replayCpu = CpuOf(cluster[0].Id) + CpuOf(made.Server.ProcessId) - replayCpu;
        return new Figures(seconds, cpu, time.Elapsed.TotalSeconds, replayCpu, MemoryWatch.PeakOf(cluster[0]) >> 20);

        Task UploadedAsync() => Task.WhenAll(Enumerable.Range(0, tiered).Select(witness => made.EvictedAsync(witness, 256)));

        double Cpu() => Enumerable.Range(0, ProcessCluster.Count).Select(witness => cluster[witness].Id).Append(Environment.ProcessId)
            .Sum(CpuOf);
    }

    private static double CpuOf(int id)
    {
        using Process process = Process.GetProcessById(id);
        return process.TotalProcessorTime.TotalSeconds;
    }

    private sealed record Figures(double Seconds, double Cpu, double Replay, double ReplayCpu, long PeakMiB);
}
