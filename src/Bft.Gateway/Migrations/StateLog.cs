using System.Buffers.Text;
using System.Text.Json;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway.Migrations;

/// <summary>Reads the file in which releases 0.3.0 and 0.4.0 kept a gateway's state, as JSON values under names.</summary>
/// <remarks>
/// Each line is a CRC-32C in hexadecimal and a JSON array: a name with its value, a name alone for a deletion, or nothing
/// for the end of a commit. Lines after the last commit do not count. A damaged line loses only its own value.
/// </remarks>
internal static class StateLog
{
    public const string Name = "state.2.log";

    private const int HeadBytes = 9;
    private const int ChunkBytes = 1024 * 1024;

    /// <summary>Returns the JSON of each name's value, and logs what is damaged.</summary>
    public static Dictionary<string, byte[]> Read(string path, ILogger log)
    {
        Dictionary<string, byte[]> values = new(StringComparer.Ordinal);
        List<(string Name, byte[]? Json)> uncommitted = [];
        using FileStream file = File.OpenRead(path);
        long offset = 0;
        long committed = 0;
        int damaged = 0;
        foreach (ReadOnlyMemory<byte> line in LinesOf(file))
        {
            offset += line.Length;
            if (!IsWhole(line.Span))
            {
                damaged++;
            }
            else if (ChangeOf(line.Span[HeadBytes..]) is { } change)
            {
                uncommitted.Add(change);
            }
            else
            {
                Apply(uncommitted, values);
                uncommitted.Clear();
                committed = offset;
            }
        }

        // The file was created for its first commit, so one without any has lost something.
        if (damaged > 0 || committed == 0)
        {
            log.DamagedLines(Math.Max(damaged, 1), path);
        }
        else if (committed < file.Length)
        {
            log.StateCutShort(path, file.Length - committed);
        }

        return values;
    }

    private static bool IsWhole(ReadOnlySpan<byte> line) => line.Length > HeadBytes
        && Utf8Parser.TryParse(line[..(HeadBytes - 1)], out uint sum, out _, 'x') && sum == Checksum.Of(line[HeadBytes..^1]);

    private static (string Name, byte[]? Json)? ChangeOf(ReadOnlySpan<byte> array)
    {
        Utf8JsonReader json = new(array);
        if (!json.Read() || !json.Read() || json.TokenType != JsonTokenType.String)
        {
            return null;
        }

        ReadOnlySpan<byte> rest = array[(int)json.BytesConsumed..];
        return (json.GetString()!, rest[0] == ']' ? null : rest[1..^2].ToArray());
    }

    private static void Apply(List<(string Name, byte[]? Json)> changes, Dictionary<string, byte[]> values)
    {
        foreach ((string name, byte[]? json) in changes)
        {
            values.Remove(name);
            if (json is not null)
            {
                values.Add(name, json);
            }
        }
    }

    private static IEnumerable<ReadOnlyMemory<byte>> LinesOf(FileStream file)
    {
        byte[] buffer = new byte[ChunkBytes];
        for (bool isEnd = false; !isEnd;)
        {
            Memory<byte> rest = buffer.AsMemory(0, file.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false));
            isEnd = rest.Length < buffer.Length;
            for (int end; (end = rest.Span.IndexOf((byte)'\n') + 1) > 0; rest = rest[end..])
            {
                yield return rest[..end];
            }

            file.Position -= rest.Length;
            if (rest.Length == buffer.Length)
            {
                buffer = new byte[2 * buffer.Length];
            }
        }
    }
}
