using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using Bft.Protocol.Model;

namespace Bft.Cli.Output;

/// <summary>Writes one JSON object per line, the first field of which is <c>event</c>.</summary>
internal sealed class JsonLines(Stream output) : IDisposable
{
    private readonly ArrayBufferWriter<byte> _line = new(initialCapacity: 4096);
    private readonly ArrayBufferWriter<byte> _part = new();

    // The encoder is the writer's, because the serializer would not use the generated code with one of its own.
    private readonly Utf8JsonWriter _writer = new(Stream.Null, new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });

    public void Write(JsonEvent line)
    {
        _line.ResetWrittenCount();
        _line.Write("{\"event\":\""u8);
        Encoding.UTF8.GetBytes(line.Event, _line);
        _line.Write("\""u8);
        foreach (JsonPart? part in line.Parts)
        {
            if (part is not null && FieldsOf(part, line.Serializers) is [_, ..] fields)
            {
                _line.Write(","u8);
                _line.Write(fields);
            }
        }

        _line.Write("}\n"u8);
        output.Write(EscapeBidirectionalMarks(_line.WrittenSpan));
    }

    public void Dispose() => _writer.Dispose();

    /// <summary>Returns the part's object without its braces.</summary>
    private ReadOnlySpan<byte> FieldsOf(JsonPart part, JsonSerializerContext serializers)
    {
        _part.ResetWrittenCount();
        _writer.Reset(_part);
        if (part is ContentJson content)
        {
            // This runs for each message, and the serializer's way to a converter is slow.
            content.WriteTo(_writer);
            _writer.Flush();
        }
        else
        {
            JsonSerializer.Serialize(_writer, part, part.GetType(), serializers);
        }

        return _part.WrittenSpan[1..^1];
    }

    /// <summary>The encoder escapes control characters but not these marks. A JSON parser reads the same value either way.</summary>
    private static ReadOnlySpan<byte> EscapeBidirectionalMarks(ReadOnlySpan<byte> line)
    {
        // In UTF-8, each of the marks starts with one of these bytes.
        if (!line.ContainsAny((byte)0xd8, (byte)0xe2))
        {
            return line;
        }

        StringBuilder escaped = new(line.Length);
        foreach (char letter in Encoding.UTF8.GetString(line))
        {
            if (letter > 0xff && PlainText.NeedsEscape(letter))
            {
                escaped.Append(PlainText.Escape(letter.ToString()));
            }
            else
            {
                escaped.Append(letter);
            }
        }

        return Encoding.UTF8.GetBytes(escaped.ToString());
    }
}
