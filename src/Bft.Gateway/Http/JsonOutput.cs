using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Bft.Messaging;

namespace Bft.Gateway;

/// <summary>Writes JSON objects from records. A record's fields may be followed by those of a message.</summary>
/// <remarks>The command line shows a message with the same fields, so <see cref="MessageJson"/> writes them for both.</remarks>
internal sealed class JsonOutput(IBufferWriter<byte> output) : IDisposable
{
    private readonly ArrayBufferWriter<byte> _head = new();

    // It is given fields without their object, which validation would refuse.
    private readonly Utf8JsonWriter _writer = new(output, new JsonWriterOptions { SkipValidation = true });

    public void Write<T>(T value, JsonTypeInfo<T> format)
    {
        _writer.Reset(output);
        JsonSerializer.Serialize(_writer, value, format);
    }

    /// <summary>Begins an object. The result must be given at least one field before <see cref="End"/>.</summary>
    public Utf8JsonWriter Begin()
    {
        output.Write("{"u8);
        _writer.Reset(output);
        return _writer;
    }

    /// <summary>Begins an object with a record's fields. The result must be given at least one more before <see cref="End"/>.</summary>
    public Utf8JsonWriter Begin<T>(T head, JsonTypeInfo<T> format)
    {
        _head.ResetWrittenCount();
        _writer.Reset(_head);
        JsonSerializer.Serialize(_writer, head, format);
        output.Write(_head.WrittenSpan[..^1]);
        output.Write(","u8);
        _writer.Reset(output);
        return _writer;
    }

    public void End()
    {
        _writer.Flush();
        output.Write("}"u8);
    }

    public void Dispose() => _writer.Dispose();
}
