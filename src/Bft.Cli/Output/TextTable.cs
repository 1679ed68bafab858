using Bft.Protocol.Model;

namespace Bft.Cli.Output;

/// <summary>Columns of plain text. No cell is cut, so that names can be copied.</summary>
/// <param name="headings">A heading that starts with &gt; aligns its column to the right.</param>
internal sealed class TextTable(params string[] headings)
{
    /// <summary>A longer cell pushes the rest of its row to the right, instead of widening all rows.</summary>
    private const int WidthMax = 48;

    private readonly List<string[]> _rows = [[.. headings.Select(heading => heading.TrimStart('>'))]];

    public void Add(params string[] cells) => _rows.Add([.. cells.Select(PlainText.Escape)]);

    /// <summary>Prints the table, or the sentence if it has no rows. With --json it prints nothing.</summary>
    public void Show(Session session, string whenEmpty)
    {
        if (_rows.Count == 1)
        {
            session.Say(whenEmpty);
            return;
        }

        int[] widths = [.. headings.Select((_, column) => Math.Min(WidthMax, _rows.Max(row => row[column].Length)))];
        session.Answer(TerminalText.Lines(_rows.Select(row => string.Join("  ", row.Select((cell, column) =>
            headings[column].StartsWith('>') ? cell.PadLeft(widths[column]) : cell.PadRight(widths[column]))).TrimEnd())));
    }
}
