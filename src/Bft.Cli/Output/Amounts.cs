using System.Globalization;

namespace Bft.Cli.Output;

/// <summary>Formats sizes, ages and progress for people.</summary>
internal static class Amounts
{
    private const int BarWidth = 24;

    public static string Number(long count, bool isEstimate = false) => (isEstimate ? "~" : "") + count.ToString("N0", CultureInfo.InvariantCulture);

    public static string Size(long bytes) => bytes switch
    {
        < 1024 => string.Create(CultureInfo.InvariantCulture, $"{bytes} B"),
        < 1024 * 1024 => string.Create(CultureInfo.InvariantCulture, $"{bytes / 1024.0:0.#} KiB"),
        < 1024L * 1024 * 1024 => string.Create(CultureInfo.InvariantCulture, $"{bytes / (1024.0 * 1024):0.#} MiB"),
        _ => string.Create(CultureInfo.InvariantCulture, $"{bytes / (1024.0 * 1024 * 1024):0.##} GiB"),
    };

    /// <summary>Returns how long ago a time was, such as "3 min".</summary>
    public static string Age(DateTimeOffset time, DateTimeOffset now)
    {
        TimeSpan age = now - time;
        return age.TotalDays >= 2 ? string.Create(CultureInfo.InvariantCulture, $"{age.TotalDays:0} d")
            : age.TotalHours >= 1 ? string.Create(CultureInfo.InvariantCulture, $"{age.TotalHours:0.#} h")
            : age.TotalMinutes >= 1 ? string.Create(CultureInfo.InvariantCulture, $"{age.TotalMinutes:0} min")
            : string.Create(CultureInfo.InvariantCulture, $"{Math.Max(0, age.TotalSeconds):0} s");
    }

    /// <summary>Returns a progress bar with a space after it, or nothing if the total is unknown.</summary>
    public static string Bar(double done, double total)
    {
        double share = Math.Clamp(done / Math.Max(total, 1), 0, 1);
        int filled = (int)(share * BarWidth);
        return total <= 0 ? "" : string.Create(CultureInfo.InvariantCulture, $"{new string('█', filled)}{new string('░', BarWidth - filled)} {share * 100,3:0} % ");
    }
}
