using System.Globalization;
using Bft.Cli;

namespace Bft.Bench.Commands;

/// <summary>Reads a price with an optional unit after a slash, as price lists give it.</summary>
internal static class PriceText
{
    /// <summary>The highest number that is read. It leaves room for currencies with small units.</summary>
    public const double Max = 1e9;

    /// <summary>Reads 0.02, 0.02/GiB or 6/TB as the price of one byte. The default unit is a GB.</summary>
    public static double? PerByte(string text) => Read(
        text, "GB", unit => unit.Length > 0 && unit.All(char.IsAsciiLetter) ? NumberOptions.Bytes($"1{unit}") : null);

    /// <summary>Reads 0.005 or 5/1000000 as the price of one request. The default unit is 1,000 requests.</summary>
    public static double? PerRequest(string text) =>
        Read(text, "1000", unit => unit.Any(char.IsLetter) ? null : NumberOptions.Bytes(unit));

    private static double? Read(string text, string defaultUnit, Func<string, long?> countOf)
    {
        string[] parts = text.Split('/', 2, StringSplitOptions.TrimEntries);

        // Group separators are refused, because they would turn the decimal comma of 0,023 into a price of 23.
        const NumberStyles style = NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;
        return double.TryParse(parts[0], style, CultureInfo.InvariantCulture, out double price)
            && price is >= 0 and <= Max
            && countOf(parts.Length > 1 ? parts[1] : defaultUnit) is > 0 and long count
                ? price / count
                : null;
    }
}
