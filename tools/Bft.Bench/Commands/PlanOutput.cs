using System.Globalization;
using Bft.Cli;
using Bft.Cli.Output;
using Spectre.Console;

namespace Bft.Bench.Commands;

/// <summary>Writes the tables and numbers of `bft plan`.</summary>
internal sealed class PlanOutput(Session session)
{
    public static Table NewTable(string first, params string[] others)
    {
        Table table = new() { Border = TableBorder.Simple };
        table.AddColumn(new TableColumn(Markup.Escape(first)));
        foreach (string other in others)
        {
            table.AddColumn(new TableColumn(Markup.Escape(other)).RightAligned());
        }

        return table;
    }

    public static string Percent(double share) => share.ToString("P0", CultureInfo.InvariantCulture);

    public static string Count(double count) => count.ToString("N0", CultureInfo.InvariantCulture);

    /// <summary>Three digits that say something.</summary>
    public static string Text(double value) => !double.IsFinite(value) ? "–" : value.ToString(
        Math.Abs(value) switch { >= 100 => "N0", >= 10 => "N1", >= 1 or 0 => "N2", _ => "0.00##" },
        CultureInfo.InvariantCulture);

    public void Show(Table table)
    {
        if (!session.IsJson)
        {
            Screen.Out.Write(table);
        }
    }
}
