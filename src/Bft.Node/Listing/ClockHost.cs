using System.Text;
using Bft.Storage;

namespace Bft.Node;

/// <summary>What <see cref="StorageClock"/> needs of the machine.</summary>
internal interface IClockHost
{
    /// <summary>One word that stays the same for as long as <see cref="MonotonicMs"/> keeps counting.</summary>
    string BootId { get; }

    long MonotonicMs { get; }

    long UnixMs { get; }

    /// <summary>Returns the lines that were saved last, or none.</summary>
    IReadOnlyList<string> Load();

    void Save(IReadOnlyList<string> lines);
}

/// <summary>The real machine, and the file <c>clock</c> in the data directory.</summary>
internal sealed class ClockHost(FileDisk disk, TimeProvider time) : IClockHost
{
    private const string Name = "clock";
    private const int LinesMax = 8192;

    private readonly string _path = Path.Combine(disk.Directory, Name);

    /// <summary>A time namespace shifts the monotonic clock, so its offsets are part of the name.</summary>
    public string BootId { get; } = Read("/proc/sys/kernel/random/boot_id") is [var id]
        ? string.Concat((id + string.Concat(Read("/proc/self/timens_offsets"))).Where(letter => !char.IsWhiteSpace(letter)))
        : Guid.NewGuid().ToString();

    public long MonotonicMs => time.MonotonicMs;

    public long UnixMs => time.WallMs;

    public IReadOnlyList<string> Load() => Read(_path);

    public void Save(IReadOnlyList<string> lines)
    {
        try
        {
            // A file that lacks the latest pause would make batches too old, so a failed write must leave none.
            File.Delete(_path);
            byte[] text = Encoding.UTF8.GetBytes(string.Concat(lines.Select(line => line + '\n')));
            DurableFile.Replace(disk, Name, Name + DurableFile.TemporarySuffix, file => file.Write(0, [text]), flush: false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The journal reports a failing disk, and this file is only a refinement.
        }
    }

    private static string[] Read(string file)
    {
        try
        {
            return [.. File.ReadLines(file).Take(LinesMax)];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
