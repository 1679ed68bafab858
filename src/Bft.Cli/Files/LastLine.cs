using System.Text.Json;

namespace Bft.Cli.Files;

/// <summary>Examines the end of a file of lines that has no <see cref="AppendMarker"/>, such as one from version 0.1.0.</summary>
internal static class LastLine
{
    /// <summary>No event is longer: JSON takes at most six bytes for each byte of the largest message.</summary>
    private const int EventBytesMax = 128 * 1024 * 1024;

    private static ReadOnlySpan<byte> EventStart => "{\"event\":\""u8;

    /// <summary>Tells whether a file that is not empty ends with a line feed.</summary>
    public static bool IsEnded(Stream file)
    {
        file.Position = file.Length - 1;
        return file.ReadByte() == '\n';
    }

    /// <summary>Returns where the last line starts, if it is an incomplete event of --json. Otherwise returns null.</summary>
    public static long? FindTruncatedEvent(Stream file)
    {
        for (long size = 4096; size <= EventBytesMax; size *= 2)
        {
            byte[] tail = new byte[Math.Min(size, file.Length)];
            file.Position = file.Length - tail.Length;
            file.ReadExactly(tail);
            int feed = Array.LastIndexOf(tail, (byte)'\n');
            if (feed >= 0 || tail.Length == file.Length)
            {
                ReadOnlySpan<byte> line = tail.AsSpan(feed + 1);
                return IsTruncatedEvent(line) ? file.Length - line.Length : null;
            }
        }

        return null;
    }

    private static bool IsTruncatedEvent(ReadOnlySpan<byte> line)
    {
        if (line.IsEmpty || line.CommonPrefixLength(EventStart) < Math.Min(line.Length, EventStart.Length))
        {
            return false;
        }

        try
        {
            Utf8JsonReader reader = new(line, isFinalBlock: false, state: default);
            return reader.Read() && !reader.TrySkip();
        }
        catch (JsonException)
        {
            return false;
        }
    }
}
