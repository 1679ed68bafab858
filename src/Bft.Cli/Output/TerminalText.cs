using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Bft.Protocol.Model;

namespace Bft.Cli.Output;

/// <summary>Text that is safe to show on a terminal. Only the program's own literals can start a new line in it.</summary>
/// <remarks>
/// In an interpolated string, the literal parts stay as they are and every value is escaped. A sum counts as one
/// interpolated string only if each of its parts is interpolated.
/// </remarks>
[InterpolatedStringHandler]
internal readonly struct TerminalText(int literalLength, int formattedCount)
{
    private readonly StringBuilder _text = new(literalLength + (16 * formattedCount));

    /// <inheritdoc cref="Line"/>
    public static implicit operator TerminalText(string text) => Line(text);

    /// <summary>Escapes all of a text, which makes it one line.</summary>
    public static TerminalText Line(string text) => $"{text}";

    /// <summary>Escapes each text and puts it on a line of its own.</summary>
    public static TerminalText Lines(IEnumerable<string> lines)
    {
        TerminalText text = new(0, 0);
        text.AppendLiteral(string.Join('\n', lines.Select(PlainText.Escape)));
        return text;
    }

    public void AppendLiteral(string literal) => _text.Append(literal);

    /// <summary>Inserts text that is already safe, with its line feeds.</summary>
    public void AppendFormatted(TerminalText text) => _text.Append(text._text);

    public void AppendFormatted<T>(T value, int alignment = 0, string? format = null)
    {
        string? formatted = value is IFormattable formattable
            ? formattable.ToString(format, CultureInfo.InvariantCulture)
            : value?.ToString();
        string escaped = PlainText.Escape(formatted ?? "");
        _text.Append(alignment < 0 ? escaped.PadRight(-alignment) : escaped.PadLeft(alignment));
    }

    public override string ToString() => _text.ToString();
}
