using System.Text;

namespace Bft.Gateway.Amqp;

/// <summary>
/// AMQP's names and routing keys may be any bytes. The gateway keeps them in strings with one character for each byte,
/// so that they come back unchanged.
/// </summary>
internal static class WireText
{
    public const int ShortLengthMax = byte.MaxValue;

    public static string Of(ReadOnlySpan<byte> bytes) => Encoding.Latin1.GetString(bytes);

    public static byte[] ToBytes(string wire) => Encoding.Latin1.GetBytes(wire);

    public static string FromUnicode(string text) => Ascii.IsValid(text) ? text : Of(Encoding.UTF8.GetBytes(text));

    /// <summary>Returns the text that people see. Bytes that are not UTF-8 become U+FFFD.</summary>
    public static string ToUnicode(string wire) => Ascii.IsValid(wire) ? wire : Encoding.UTF8.GetString(ToBytes(wire));

    /// <summary>Cuts a text to the length of a short string, between two characters of UTF-8.</summary>
    public static string Shorten(string wire)
    {
        int end = Math.Min(wire.Length, ShortLengthMax);
        while (end > 0 && end < wire.Length && (wire[end] & 0xC0) == 0x80)
        {
            end--;
        }

        return wire[..end];
    }

    /// <summary>Returns a name that nobody can guess, such as amq.gen-….</summary>
    public static string Random(string prefix) =>
        prefix + System.Buffers.Text.Base64Url.EncodeToString(System.Security.Cryptography.RandomNumberGenerator.GetBytes(16));
}
