using System.Globalization;

namespace Bft.Configuration;

/// <summary>Finds topic patterns that are valid but can hardly be meant.</summary>
/// <remarks>Such a pattern misses the topics that it was written for, so a wider entry applies to them.</remarks>
internal static class TopicPatternCheck
{
    private const string Quotes = "\"'`\u00b4\u2018\u2019\u201a\u201b\u201c\u201d\u201e\u201f\u00ab\u00bb\u2039\u203a\u2033\uff02";
    private const string Asterisks = "\uff0a\u2217\u204e\u2731\ufe61";
    private const string UsePrefix = "The only wildcard is a * at the end, as in \"orders.*\".";

    /// <summary>Says what is probably wrong with the pattern, and what to write. Returns null if nothing is.</summary>
    public static string? WhySuspect(string pattern) =>
        HasQuotes(pattern) ? "Its quotation marks count as part of the name. Write one pair of straight quotes (\")."
        : char.IsWhiteSpace(pattern[0]) || char.IsWhiteSpace(pattern[^1]) ? "It starts or ends with a space. Remove the space."
        : Lookalike(pattern) is { } letter
            ? $"It contains the character U+{(int)letter:X4}, which is invisible or looks like another. Type the name again."
        : ForeignWildcard(pattern) is { } wildcard ? $"'{wildcard}' is not a wildcard here. {UsePrefix}"
        : pattern[^1] is '.' or '/' ? $"It ends like a prefix, but has no *. {UsePrefix}"
        : pattern[0] == '^' || pattern.Contains(@"\.", StringComparison.Ordinal) ? $"It looks like a regular expression. {UsePrefix}"
        : pattern.Contains(',', StringComparison.Ordinal) ? "It looks like a list. Write one entry for each topic."
        : null;

    public static bool HasQuotes(string text) =>
        Quotes.Contains(text[0], StringComparison.Ordinal) || Quotes.Contains(text[^1], StringComparison.Ordinal);

    /// <summary>Finds the wildcards of NATS (&gt;), MQTT and AMQP (# and +), SQL (%) and shells (?).</summary>
    private static string? ForeignWildcard(string pattern) =>
        pattern[^1] is '>' or '#' or '%' or '?' ? pattern[^1..]
        : pattern.TrimEnd('*').Split('.', '/').FirstOrDefault(part => part is ">" or "#" or "+");

    private static char? Lookalike(string pattern)
    {
        for (int i = 0; i < pattern.Length; i++)
        {
            char letter = pattern[i];

            // Persian words and emoji need these two joiners.
            bool isJoiner = letter is '\u200c' or '\u200d' && i > 0 && !char.IsAscii(pattern[i - 1]);
            bool isInvisible = char.GetUnicodeCategory(letter) == UnicodeCategory.Format && !isJoiner;
            bool isOtherSpace = char.IsWhiteSpace(letter) && letter is not (' ' or '\u3000');
            bool isOtherDash = letter is (>= '\u2010' and <= '\u2014') or '\u2212';
            if (isInvisible || isOtherSpace || isOtherDash || Asterisks.Contains(letter, StringComparison.Ordinal))
            {
                return letter;
            }
        }

        return null;
    }
}
