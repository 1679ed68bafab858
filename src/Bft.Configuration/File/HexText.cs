namespace Bft.Configuration;

/// <summary>Reads keys, pins and nonces as other tools print them.</summary>
internal static class HexText
{
    /// <summary>Reads hexadecimal digits in either case, with an optional 0x, and with colons or spaces between them.</summary>
    /// <returns>Null unless the text has exactly <paramref name="length"/> bytes.</returns>
    public static byte[]? Parse(string text, int length)
    {
        string digits = string.Concat(text.Where(letter => letter != ':' && !char.IsWhiteSpace(letter)));
        digits = digits.StartsWith("0x", StringComparison.OrdinalIgnoreCase) ? digits[2..] : digits;
        return digits.Length == 2 * length && digits.All(char.IsAsciiHexDigit) ? Convert.FromHexString(digits) : null;
    }
}
