using System.Globalization;
using System.Text.RegularExpressions;

namespace Bft.Configuration;

/// <summary>Reads counts, sizes and durations as people write them, in cluster.yaml and in options.</summary>
/// <remarks>Each method returns null for text that is malformed, too large or could mean two things.</remarks>
internal static partial class Quantity
{
    public const string SizeAdvice = "Write a number with an optional unit, such as 500MB, 1.5GB or 10GiB.";

    private const int LengthMax = 256;
    private const RegexOptions Options = RegexOptions.ExplicitCapture | RegexOptions.CultureInvariant;

    // Either groups of three digits with one kind of separator, or digits with underscores anywhere between them.
    private const string Whole = @"([1-9][0-9]{0,2}(?<by>[,'\u2019\p{Zs}])[0-9]{3}(\k<by>[0-9]{3})*|[0-9]+(_[0-9]+)*)";
    private const string Amount = $@"(?<number>{Whole}(\.[0-9]*)?|\.[0-9]+)\s*";

    [GeneratedRegex($@"^{Whole}\z", Options, matchTimeoutMilliseconds: -1)]
    private static partial Regex CountForm { get; }

    [GeneratedRegex($@"^{Amount}(?<unit>[a-zA-Z]*)\z", Options, matchTimeoutMilliseconds: -1)]
    private static partial Regex SizeForm { get; }

    [GeneratedRegex($@"^(?>{Amount}(?<unit>[a-zA-Z]+)\s*)+\z", Options, matchTimeoutMilliseconds: -1)]
    private static partial Regex DurationForm { get; }

    /// <summary>Matches 1,500 and 1.500, which are 1500 in some countries and 1.5 in others.</summary>
    [GeneratedRegex(@"^[1-9][0-9]{0,2}[.,][0-9]{3}\z", Options, matchTimeoutMilliseconds: -1)]
    private static partial Regex Ambiguous { get; }

    /// <summary>Reads a whole number, such as 1000, 1_000 or 1,000.</summary>
    public static long? Count(string text) =>
        Matched(CountForm, text) is { } match ? Scaled(match.Value, 1) : null;

    /// <summary>Reads a number of bytes, such as 4096, 10GB or 1.5 GiB. A fraction of a byte is rounded up.</summary>
    public static long? Bytes(string text)
    {
        if (Matched(SizeForm, text) is not { } match || BytesIn(match.Groups["unit"].Value) is not { } unit)
        {
            return null;
        }

        string number = match.Groups["number"].Value;
        return unit == 1 ? Count(number) : Ambiguous.IsMatch(number) ? null : Scaled(number, unit);
    }

    /// <summary>Reads one or more numbers with units of time, such as 90s, 30 days or 1h30m.</summary>
    public static TimeSpan? Duration(string text)
    {
        if (Matched(DurationForm, text) is not { } match)
        {
            return null;
        }

        long total = 0;
        foreach ((Capture number, Capture name) in match.Groups["number"].Captures.Zip(match.Groups["unit"].Captures))
        {
            // Options have always read the point in 1.500s as a decimal point, so only the comma is refused here.
            bool isAmbiguous = Ambiguous.IsMatch(number.Value) && number.Value.Contains(',', StringComparison.Ordinal);
            if (isAmbiguous
                || TicksIn(name.Value) is not { } unit
                || Scaled(number.Value, unit) is not { } ticks
                || ticks > long.MaxValue - total)
            {
                return null;
            }

            total += ticks;
        }

        return TimeSpan.FromTicks(total);
    }

    /// <summary>Removes the "/s" that people write after a rate.</summary>
    public static string WithoutPerSecond(string text) =>
        text.EndsWith("/s", StringComparison.OrdinalIgnoreCase) ? text[..^2] : text;

    private static Match? Matched(Regex form, string text)
    {
        // Earlier versions accepted NUL characters after a number, and any number of leading zeros.
        text = text.Replace("\0", "", StringComparison.Ordinal).Trim();
        return text.AsSpan().TrimStart('0').Length <= LengthMax && form.Match(text) is { Success: true } match
            ? match
            : null;
    }

    private static long? Scaled(string number, long unit)
    {
        string digits = string.Concat(number.Where(letter => char.IsAsciiDigit(letter) || letter == '.'));
        return decimal.TryParse(digits, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out decimal value)
            && value <= long.MaxValue / unit
            ? (long)decimal.Ceiling(value * unit)
            : null;
    }

    private static long? BytesIn(string unit) => unit.ToUpperInvariant() switch
    {
        "" or "B" or "BYTE" or "BYTES" => 1,
        "K" or "KB" => 1_000,
        "M" or "MB" => 1_000_000,
        "G" or "GB" => 1_000_000_000,
        "T" or "TB" => 1_000_000_000_000,
        "KI" or "KIB" => 1L << 10,
        "MI" or "MIB" => 1L << 20,
        "GI" or "GIB" => 1L << 30,
        "TI" or "TIB" => 1L << 40,
        _ => null,
    };

    // A capital M often means months. Reading it as minutes would delete messages far too early.
    private static long? TicksIn(string unit) => unit == "M" ? null : unit.ToUpperInvariant() switch
    {
        "MS" or "MILLISECOND" or "MILLISECONDS" => TimeSpan.TicksPerMillisecond,
        "S" or "SEC" or "SECS" or "SECOND" or "SECONDS" => TimeSpan.TicksPerSecond,
        "M" or "MIN" or "MINS" or "MINUTE" or "MINUTES" => TimeSpan.TicksPerMinute,
        "H" or "HR" or "HRS" or "HOUR" or "HOURS" => TimeSpan.TicksPerHour,
        "D" or "DAY" or "DAYS" => TimeSpan.TicksPerDay,
        "W" or "WEEK" or "WEEKS" => 7 * TimeSpan.TicksPerDay,
        "Y" or "YEAR" or "YEARS" => 365 * TimeSpan.TicksPerDay,
        _ => null,
    };
}
