namespace Bft.Cli;

/// <summary>Finds the name that a mistyped word probably means.</summary>
internal static class Spelling
{
    /// <summary>Returns a sentence with a leading space that asks about the nearest name, or nothing if none is near.</summary>
    public static string Suggest(string word, IEnumerable<string> names) =>
        Nearest(word, names) is { } name ? $" Did you mean '{name}'?" : "";

    /// <summary>A name is near if a few slips lead to it, or else if it is the only one that begins with the word.</summary>
    private static string? Nearest(string word, IEnumerable<string> names)
    {
        string[] all = [.. names.Where(name => name != word).Distinct(StringComparer.Ordinal)];
        int slipsMax = word.TrimStart('-').Length <= 5 ? 1 : 2;
        return all.Where(name => Math.Abs(name.Length - word.Length) <= slipsMax).Select(name => (Name: name, Slips: Distance(word, name)))
            .Where(one => one.Slips <= slipsMax).OrderBy(one => one.Slips).FirstOrDefault().Name
            ?? (all.Where(name => name.StartsWith(word, StringComparison.OrdinalIgnoreCase)).ToArray() is [var only] ? only : null);
    }

    /// <summary>The Damerau-Levenshtein distance, in which two swapped neighbours are one slip and case does not count.</summary>
    private static int Distance(string from, string to)
    {
        from = from.ToUpperInvariant();
        to = to.ToUpperInvariant();
        int[] twoAbove = [];
        int[] above = [.. Enumerable.Range(0, to.Length + 1)];
        for (int i = 1; i <= from.Length; i++)
        {
            int[] row = new int[to.Length + 1];
            row[0] = i;
            for (int j = 1; j <= to.Length; j++)
            {
                row[j] = Math.Min(Math.Min(above[j], row[j - 1]) + 1, above[j - 1] + (from[i - 1] == to[j - 1] ? 0 : 1));
                if (i > 1 && j > 1 && from[i - 1] == to[j - 2] && from[i - 2] == to[j - 1])
                {
                    row[j] = Math.Min(row[j], twoAbove[j - 2] + 1);
                }
            }

            twoAbove = above;
            above = row;
        }

        return above[^1];
    }
}
