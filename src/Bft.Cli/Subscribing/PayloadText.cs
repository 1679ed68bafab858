using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Unicode;
using Bft.Protocol.Model;

namespace Bft.Cli.Subscribing;

/// <summary>Makes payloads safe to show on a terminal.</summary>
internal static class PayloadText
{
    /// <summary>The payload on one line, without its last line feed. A payload that is not UTF-8 is shown in hex.</summary>
    public static string AsLine(ReadOnlySpan<byte> payload)
    {
        payload = payload.EndsWith("\n"u8) ? payload[..^1] : payload;
        return Utf8.IsValid(payload)
            ? PlainText.Escape(Encoding.UTF8.GetString(payload))
            : "0x" + Convert.ToHexStringLower(payload);
    }

    /// <summary>Shows at most so many bytes of a payload. The text ends between two characters, and says if there is more.</summary>
    public static string Preview(ReadOnlySpan<byte> payload, int bytesMax, Func<ReadOnlySpan<byte>, string> show)
    {
        int length = Math.Min(payload.Length, bytesMax);
        while (length < payload.Length && length > bytesMax - 3 && (payload[length] & 0xC0) == 0x80)
        {
            length--;
        }

        return show(payload[..length]) + (length < payload.Length ? "…" : "");
    }

    /// <summary>The payload with its line ends. Other control characters and invalid bytes are shown as codes.</summary>
    public static string WithLineEnds(ReadOnlySpan<byte> payload)
    {
        StringBuilder text = new(payload.Length);
        while (!payload.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(payload, out Rune letter, out int length) != OperationStatus.Done)
            {
                text.Append(CultureInfo.InvariantCulture, $"\\x{payload[0]:x2}");
                length = 1;
            }
            else
            {
                bool isLineEnd = payload is [(byte)'\n', ..] or [(byte)'\r', (byte)'\n', ..];
                text.Append(isLineEnd ? letter.ToString() : PlainText.Escape(letter.ToString()));
            }

            payload = payload[length..];
        }

        return text.ToString();
    }
}
