using System.Globalization;
using System.Text;

namespace Bft.Protocol.Model;

/// <summary>Makes text from users or other parties safe to show on a terminal and to write to a log.</summary>
internal static class PlainText
{
    /// <summary>
    /// Replaces control characters, line breaks and bidirectional marks with visible escapes such as <c>\x1b</c> and
    /// <c>\u202e</c>. Tabs stay. The result is one line, and escaping it again changes nothing.
    /// </summary>
    public static string Escape(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        StringBuilder? escaped = null;
        for (int i = 0; i < text.Length; i++)
        {
            char letter = text[i];
            if (!NeedsEscape(letter))
            {
                escaped?.Append(letter);
                continue;
            }

            escaped ??= new StringBuilder(text.Length + 16).Append(text, 0, i);
            escaped.Append(letter <= 0xff ? @"\x" : @"\u")
                .Append(((int)letter).ToString(letter <= 0xff ? "x2" : "x4", CultureInfo.InvariantCulture));
        }

        return escaped?.ToString() ?? text;
    }

    /// <summary>Tells whether a character can move the cursor, start a new line or reorder the text around it.</summary>
    public static bool NeedsEscape(char letter) =>
        (char.IsControl(letter) && letter != '\t')
        || letter is '\u061c' or '\u200e' or '\u200f' or (>= '\u2028' and <= '\u202e') or (>= '\u2066' and <= '\u2069');
}
