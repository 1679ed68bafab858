using System.Globalization;
using System.Text;

namespace Bft.Cli.Publishing;

/// <summary>A Unicode encoding that can be recognised from the first bytes of a text.</summary>
/// <param name="Name">The name that --encoding takes.</param>
/// <param name="Encoding">The encoding, with its byte-order mark as preamble.</param>
internal sealed record TextForm(string Name, Encoding Encoding)
{
    /// <summary>This many bytes are enough to recognise every byte-order mark.</summary>
    public const int MarkBytesMax = 4;

    private const int SampleBytes = 4096;

    /// <summary>Text in other scripts than Latin is recognised only from this length on, because it resembles binary data.</summary>
    private const int OtherScriptLengthMin = 8;

    public static TextForm Utf8 { get; } = new("utf-8", Encoding.UTF8);

    /// <summary>UTF-32 comes first, because its little-endian mark starts with that of UTF-16.</summary>
    private static readonly TextForm[] Wide =
    [
        new("utf-32le", Encoding.UTF32),
        new("utf-32be", new UTF32Encoding(bigEndian: true, byteOrderMark: true)),
        new("utf-16le", Encoding.Unicode),
        new("utf-16be", Encoding.BigEndianUnicode),
    ];

    /// <summary>Recognises a byte-order mark, or UTF-16 or UTF-32 without one. Returns null for anything else.</summary>
    public static TextForm? Of(ReadOnlySpan<byte> start)
    {
        byte[] sample = start[..Math.Min(start.Length, SampleBytes)].ToArray();
        return Wide.Append(Utf8).FirstOrDefault(form => sample.AsSpan().StartsWith(form.Encoding.Preamble))
            ?? (sample.Contains((byte)0) ? Wide.Where(form => form.Fits(sample)).MaxBy(form => form.AsciiShare(sample)) : null);
    }

    private static bool IsInText(Rune letter) => letter.Value is '\t' or '\n' or '\r' or '\f' or '\e'
        || (letter != Rune.ReplacementChar && Rune.GetUnicodeCategory(letter)
            is not (UnicodeCategory.Control or UnicodeCategory.PrivateUse or UnicodeCategory.OtherNotAssigned));

    private bool Fits(byte[] sample)
    {
        string text = Decode(sample);
        return text.Length >= 2
            && text.EnumerateRunes().All(IsInText)
            && (AsciiShare(sample) > 0.5 || (text.Length >= OtherScriptLengthMin && text.Contains('\n', StringComparison.Ordinal)));
    }

    private double AsciiShare(byte[] sample) => Decode(sample).Average(letter => char.IsAscii(letter) ? 1 : 0);

    /// <summary>The sample may end inside a character, which is then left out.</summary>
    private string Decode(byte[] sample)
    {
        char[] text = new char[sample.Length];
        return new string(text, 0, Encoding.GetDecoder().GetChars(sample, text, flush: false));
    }
}
