using System.Collections.Concurrent;
using System.Diagnostics;

namespace Bft.Cli.Tests.Soak;

/// <summary>Samples what processes use, and compares the last two quarters of a run.</summary>
internal sealed class Growth(TimeSpan length)
{
    private const double MiB = 1024 * 1024;

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentBag<(string Name, double Noise, int Quarter, double Value)> _samples = [];

    public bool IsOver => _clock.Elapsed >= length;

    /// <summary>Use rises and falls with each collection and checkpoint, so each quarter counts with its peak.</summary>
    public IEnumerable<(bool IsFlat, string Line)> Results =>
        from sample in _samples
        group sample by (sample.Name, sample.Noise) into series
        orderby series.Key.Name
        let peaks = Enumerable.Range(0, 4)
            .Select(quarter => series.Where(one => one.Quarter == quarter).Max(one => (double?)one.Value)).ToArray()
        select (peaks[3] <= (1.05 * peaks[2]) + series.Key.Noise,
            $"{series.Key.Name,-36}{string.Concat(peaks.Select(peak => $"{peak,10:0.00}"))}");

    public void SampleProcess(string name, int id)
    {
        using Process process = Process.GetProcessById(id);
        Add($"{name}: memory, MiB", 4, process.WorkingSet64 / MiB);
        Add($"{name}: open files", 4, process.HandleCount);
    }

    public void SampleFolder(string name, string folder)
    {
        FileSystemInfo[] entries = new DirectoryInfo(folder).GetFileSystemInfos("*", SearchOption.AllDirectories);
        Add($"{name}: files on disk", 4, entries.Length);
        Add($"{name}: disk, MiB", 1, entries.OfType<FileInfo>().Sum(file => file.Exists ? file.Length : 0) / MiB);
    }

    /// <summary>Takes the processor time, which depends less on the machine's other work than the time that passes.</summary>
    public void OnStarted(string name, int id)
    {
        using Process process = Process.GetProcessById(id);
        Add($"{name}: start, processor s", 0.3, process.TotalProcessorTime.TotalSeconds);
    }

    private void Add(string name, double noise, double value) =>
        _samples.Add((name, noise, Math.Min(3, (int)(4 * _clock.Elapsed / length)), value));
}
