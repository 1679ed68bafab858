using System.Globalization;
using Bft.Bench.Results;
using Bft.Cli;
using Bft.Cli.Output;
using Spectre.Console;

namespace Bft.Bench.Commands;

/// <summary>What `bench --compare` shows at its end: each figure beside the published one; or a line of JSON for each.</summary>
internal sealed class ComparisonView(Session session)
{
    /// <returns><see cref="ExitCode.Slower"/> when anything lost more than <see cref="Comparison.LossMax"/>.</returns>
    /// <exception cref="CommandException">Nothing of what was measured was published.</exception>
    public ExitCode Show(Published published, IReadOnlyList<BenchCase> measured)
    {
        Machine here = Machine.Here();
        if (published.Machine is not { } there || !there.IsLike(here))
        {
            session.Note($"The published figures come from another machine ({Name(published.Machine)}), and this one is {Name(here)}. "
                + "Only the figures that are relative to the machine (ofTransport, ofLight) compare well.");
        }

        if (published.Machine is { } earlier && earlier.IsNative != here.IsNative)
        {
            session.Note($"Only {(here.IsNative ? "this" : "the published")} run measured the native program, which is faster.");
        }

        Table table = new() { Border = TableBorder.Simple, Title = new TableTitle(Markup.Escape($"against {published.Machine?.Date} {published.Machine?.Commit}".TrimEnd())) };
        table.AddColumns(new TableColumn("case"), new TableColumn("figure"), new TableColumn("published").RightAligned(), new TableColumn("now").RightAligned(), new TableColumn("ratio").RightAligned(), new TableColumn(""));
        (int compared, int lost) = (0, 0);
        foreach (BenchCase one in measured)
        {
            if (published.Like(one) is not { } before)
            {
                session.Note($"There is no published figure for {one.Workload} ({one.Name}) with these parameters.");
                continue;
            }

            foreach (Comparison comparison in Comparison.Of(one, before))
            {
                compared++;
                lost += comparison.IsLoss ? 1 : 0;
                table.AddRow(
                    Markup.Escape($"{one.Workload}, {one.Name}"),
                    Markup.Escape(comparison.Label),
                    Text(comparison.Published, comparison.Format),
                    Text(comparison.Measured, comparison.Format),
                    Text(comparison.Ratio, "N2"),
                    comparison.IsLoss ? "[red]loss[/]" : "");
                session.Event(new ComparisonEvent(
                    Workload: one.Workload,
                    Case: one.Name,
                    Figure: comparison.Figure,
                    Published: comparison.Published,
                    Measured: Math.Round(comparison.Measured, 4),
                    Ratio: Math.Round(comparison.Ratio, 4),
                    IsLoss: comparison.IsLoss));
            }
        }

        if (compared == 0)
        {
            throw new CommandException(ExitCode.Usage, "There is nothing to compare. Run the same workloads and sizes as the published figures.");
        }

        if (!session.IsJson)
        {
            Screen.Out.Write(table);
            Screen.Out.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{lost} of {compared} figures are more than {Comparison.LossMax:P0} worse."));
        }

        return lost > 0 ? ExitCode.Slower : ExitCode.Ok;
    }

    private static string Name(Machine? machine) => machine is null ? "not named" : string.Create(CultureInfo.InvariantCulture, $"{machine.Processor}, {machine.Cores} cores");

    private static string Text(double value, string format) => value.ToString(format, CultureInfo.InvariantCulture);
}
