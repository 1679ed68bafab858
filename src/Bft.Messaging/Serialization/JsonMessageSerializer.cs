using System.Text.Json;

namespace Bft.Messaging;

/// <summary>Sends values as JSON, with System.Text.Json.</summary>
/// <param name="options">The serializer's options. The default is the web defaults, with camelCase names.</param>
public sealed class JsonMessageSerializer(JsonSerializerOptions? options = null) : IMessageSerializer
{
    private readonly JsonSerializerOptions _options = options ?? JsonSerializerOptions.Web;

    /// <summary>The serializer with the default options.</summary>
    public static JsonMessageSerializer Default { get; } = new();

    /// <inheritdoc/>
    public string ContentType => "application/json";

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Serialize<T>(T value) => JsonSerializer.SerializeToUtf8Bytes(value, _options);

    /// <inheritdoc/>
    public T Deserialize<T>(ReadOnlyMemory<byte> payload) =>
        JsonSerializer.Deserialize<T>(payload.Span, _options) ?? throw new JsonException("The payload is the JSON value null.");
}
