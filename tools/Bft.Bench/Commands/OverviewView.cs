using System.Globalization;
using Bft.Bench.Results;
using Bft.Cli.Output;
using Bft.Crypto;
using Spectre.Console;

namespace Bft.Bench.Commands;

/// <summary>Shows the few figures of the overview that people look for.</summary>
internal static class OverviewView
{
    private static readonly (string Label, string? Case, string Text, string[] Figures)[] Rows =
    [
        ("Throughput, 100 B", "100 B", "{0:N0} messages/s, {1:N0} MB/s", ["deliveredPerSecond", "deliveredMegabytesPerSecond"]),
        ("Throughput, 1 KiB", "1 KiB", "{0:N0} messages/s, {1:N0} MB/s", ["deliveredPerSecond", "deliveredMegabytesPerSecond"]),
        ("One message, certified", "one in flight", "{0:N1} ms, {1:N2} times the floor", ["certifiedMillisecondsP50", "certifiedOverFloor"]),
        ("One message, delivered", "one in flight", "{0:N1} ms, {1:N2} times the floor", ["deliveredMillisecondsP50", "deliveredOverFloor"]),
        ("Half load, delivered", "50 % load", "{0:N1} ms, p99 {1:N1} ms", ["deliveredMillisecondsP50", "deliveredMillisecondsP99"]),
        ("Peak memory of a witness", "1 KiB", "{0:N0} MiB", ["peakMebibytesWitness0"]),
        ("Hashing", null, "{0:N0} MB/s, {1:N1} times the framework", ["megabytesPerSecond", "ratio"]),
    ];

    public static void Show(IReadOnlyList<BenchCase> cases)
    {
        Table table = new() { Border = TableBorder.Simple };
        table.AddColumns("What", "Result");
        foreach ((string label, string? name, string text, string[] figures) in Rows)
        {
            if (cases.FirstOrDefault(one => one.Name == (name ?? Merkle.HashMethod)) is { } measured)
            {
                object?[] values = [.. figures.Select(figure => Published.ValueOf(measured, figure))];
                table.AddRow(name is null ? $"{label} ({measured.Name})" : label, string.Format(CultureInfo.InvariantCulture, text, values));
            }
        }

        if (table.Rows.Count > 0)
        {
            Machine here = Machine.Here();
            Screen.Out.Write(table);
            Screen.Out.WriteLine(string.Create(CultureInfo.InvariantCulture, $"All parties shared {here.Cores} cores of {here.Processor}."));
            Screen.Out.WriteLine("Times are medians. The floor is bare gRPC with the same signatures and flushes.");
            Screen.Out.WriteLine("Use --verbose or --json for all figures.");
        }
    }
}
