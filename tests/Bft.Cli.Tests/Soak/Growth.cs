using System.Collections.Concurrent;
using System.Diagnostics;

namespace Bft.Cli.Tests.Soak;

/// <summary>Samples what processes use, and compares the last two quarters of a run.</summary>
internal sealed class Growth(TimeSpan length)
{
    private const double MiB = 1024 * 1024;

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentBag<(Series Series, int Quarter, double Value)> _samples = [];
    private TimeSpan _referenceStart;

    public bool IsOver => _clock.Elapsed >= length;

    public IEnumerable<(bool IsFlat, string Line)> Results =>
        from sample in _samples
        group sample by sample.Series into series
        orderby series.Key.Name
        let values = series.ToLookup(one => one.Quarter, one => (double?)one.Value)
        let quarters = Enumerable.Range(0, 4).Select(quarter => series.Key.Summarise(values[quarter])).ToArray()
        select (quarters[3] <= (1.05 * quarters[2]) + series.Key.Noise,
            $"{series.Key.Name,-36}{string.Concat(quarters.Select(value => $"{value,10:0.00}"))}");

    public void SampleProcess(string name, int id)
    {
        using Process process = Process.GetProcessById(id);
        Add(new Series($"{name}: memory, MiB", 4), process.WorkingSet64 / MiB);
        Add(new Series($"{name}: open files", 4), process.HandleCount);
    }

    public void SampleFolder(string name, string folder)
    {
        FileSystemInfo[] entries = new DirectoryInfo(folder).GetFileSystemInfos("*", SearchOption.AllDirectories);
        Add(new Series($"{name}: files on disk", 4), entries.Length);
        long bytes = entries.OfType<FileInfo>().Sum(file => file.Exists ? file.Length : 0);
        Add(new Series($"{name}: disk, MiB", 1, UsesMean: true), bytes / MiB);
    }

    /// <summary>A machine's speed drifts, so starts are compared with the latest start of a witness that has no data.</summary>
    public void OnReferenceStarted(int id) => _referenceStart = ProcessorTimeOf(id);

    public void OnStarted(string name, int id) =>
        Add(new Series($"{name}: start, ratio", 0.2, UsesMean: true), ProcessorTimeOf(id) / _referenceStart);

    private static TimeSpan ProcessorTimeOf(int id)
    {
        using Process process = Process.GetProcessById(id);
        return process.TotalProcessorTime;
    }

    private void Add(Series series, double value) =>
        _samples.Add((series, Math.Min(3, (int)(4 * _clock.Elapsed / length)), value));

    /// <summary>A quarter counts with its mean where the peak depends on when a kill or a sample meets a checkpoint.</summary>
    private sealed record Series(string Name, double Noise, bool UsesMean = false)
    {
        public double? Summarise(IEnumerable<double?> values) => UsesMean ? values.Average() : values.Max();
    }
}
