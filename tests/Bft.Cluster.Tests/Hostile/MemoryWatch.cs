using System.Globalization;

namespace Bft.Cluster.Tests.Hostile;

/// <summary>What an attack may cost a witness in resident memory.</summary>
internal sealed class MemoryWatch
{
    private const long MiB = 1024 * 1024;

    /// <summary>Of a whole process, whatever happens to it. Unit: bytes.</summary>
    private const long ResidentMax = 512 * MiB;

    private readonly ChildProcess _witness;
    private readonly long _before;

    public MemoryWatch(ChildProcess witness)
    {
        _witness = witness;
        ForgetPeak(witness);
        _before = BytesOf(witness, "VmRSS:");
    }

    /// <summary>The most resident memory since <see cref="ForgetPeak"/>. Unit: bytes.</summary>
    public static long PeakOf(ChildProcess witness) => BytesOf(witness, "VmHWM:");

    /// <summary>proc(5): writing 5 resets the peak.</summary>
    public static void ForgetPeak(ChildProcess witness) => File.WriteAllText($"/proc/{witness.Id}/clear_refs", "5");

    /// <param name="grownMax">What the attack may have added at its worst. Unit: MiB.</param>
    public void AssertBounded(int grownMax)
    {
        long peak = PeakOf(_witness);
        Assert.InRange(peak, 1, ResidentMax);
        Assert.True(peak - _before <= grownMax * MiB, $"Resident memory grew from {_before / MiB} to {peak / MiB} MiB.");
    }

    private static long BytesOf(ChildProcess witness, string name)
    {
        string line = File.ReadLines($"/proc/{witness.Id}/status").Single(line => line.StartsWith(name, StringComparison.Ordinal));
        return 1024 * long.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[^2], CultureInfo.InvariantCulture);
    }
}
