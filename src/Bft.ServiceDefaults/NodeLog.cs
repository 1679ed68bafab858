using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Microsoft.Extensions.Logging;

namespace Bft.ServiceDefaults;

/// <summary>Writes each event as one line of text or JSON, with control characters escaped. Thread-safe.</summary>
/// <remarks>A running witness or gateway writes to a <see cref="LogQueue"/>.</remarks>
/// <param name="output">Receives the lines.</param>
/// <param name="self">The witness that logs. Null for a gateway, or if the witness has not identified itself.</param>
/// <param name="format">The format of the lines.</param>
/// <param name="lowest">Events below this level are left out.</param>
internal sealed class NodeLog(
    TextWriter output, WitnessIndex? self, LogFormat format = LogFormat.Text, LogLevel lowest = LogLevel.Information) : ILogger
{
    /// <summary>Longer messages and values are truncated. A stack trace fits.</summary>
    private const int TextLengthMax = 8192;

    private static readonly JsonWriterOptions JsonOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly Lock _lock = new();

    /// <summary>What each line of text begins with.</summary>
    public string Process { get; init; } = $"witness {self}";

    public bool IsEnabled(LogLevel logLevel) => logLevel >= lowest && logLevel != LogLevel.None;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (!IsEnabled(logLevel))
        {
            return;
        }

        string details = exception is null ? "" : $" {exception.ToString().ReplaceLineEndings(" ")}";
        string message = Printable(formatter(state, exception) + details);
        string line = format == LogFormat.Json
            ? JsonOf(logLevel, eventId, message, state as IEnumerable<KeyValuePair<string, object?>> ?? [])
            : TextOf(logLevel, eventId, message);
        lock (_lock)
        {
            output.WriteLine(line);
        }
    }

    private static string Printable(string text)
    {
        string escaped = PlainText.Escape(text);
        return escaped.Length <= TextLengthMax ? escaped : $"{escaped[..TextLengthMax]}…";
    }

    private static string Now() => TimeProvider.System.GetUtcNow().UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    private static string NameOf(LogLevel level) => level.ToString().ToLowerInvariant();

    private string TextOf(LogLevel level, EventId id, string message)
    {
        string time = format == LogFormat.DatedText ? $"{Now()} " : "";

        // Scripts wait for lines such as "witness 0 ready", so ordinary events have nothing in between.
        string label = level >= LogLevel.Warning ? $"{NameOf(level)}[{id.Id}]: " : "";
        return $"{time}{Process} {label}{message}";
    }

    private string JsonOf(LogLevel level, EventId id, string message, IEnumerable<KeyValuePair<string, object?>> values)
    {
        ArrayBufferWriter<byte> line = new();
        using Utf8JsonWriter json = new(line, JsonOptions);
        json.WriteStartObject();
        json.WriteString("time", Now());
        json.WriteString("level", NameOf(level));
        json.WriteNumber("eventId", id.Id);
        json.WriteString("event", id.Name);
        if (self is { } witness)
        {
            json.WriteNumber("witness", witness.Value);
        }

        json.WriteString("message", message);
        foreach ((string key, object? value) in values.Where(pair => pair.Key != "{OriginalFormat}"))
        {
            json.WritePropertyName(JsonNamingPolicy.CamelCase.ConvertName(key));
            if (value is int or long or ulong)
            {
                json.WriteNumberValue(Convert.ToDecimal(value, CultureInfo.InvariantCulture));
            }
            else
            {
                json.WriteStringValue(Printable(Convert.ToString(value, CultureInfo.InvariantCulture) ?? ""));
            }
        }

        json.WriteEndObject();
        json.Flush();
        return Encoding.UTF8.GetString(line.WrittenSpan);
    }
}
