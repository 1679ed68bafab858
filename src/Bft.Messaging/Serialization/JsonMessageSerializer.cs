using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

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
    /// <exception cref="JsonException">
    /// The payload is not such a value. That includes an object that has none of its type's members, or spells one of
    /// them in another way.
    /// </exception>
    public T Deserialize<T>(ReadOnlyMemory<byte> payload) => Deserialize<T>(payload, requireAllMembers: false);

    internal T Deserialize<T>(ReadOnlyMemory<byte> payload, bool requireAllMembers)
    {
        // Programs on Windows often begin a file with a byte order mark.
        payload = payload.Span.StartsWith(Encoding.UTF8.Preamble) ? payload[Encoding.UTF8.Preamble.Length..] : payload;
        T value = JsonSerializer.Deserialize<T>(payload.Span, _options)
            ?? throw new JsonException("The payload is the JSON value null.");
        new JsonMemberCheck(_options, requireAllMembers).Run(payload, typeof(T));
        return value;
    }

    /// <summary>Returns why no payload at all can be read as this type, or null. It tries an empty object.</summary>
    internal string? WhyUnreadable<T>()
    {
        try
        {
            _ = JsonSerializer.Deserialize<T>("{}"u8, _options);
            return null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The type's own constructor may refuse this payload and accept others. A cause that was never thrown has no source.
            bool isAboutType = error.GetBaseException() is (NotSupportedException or InvalidOperationException)
                and { Source: null or "System.Text.Json" };
            return isAboutType && !DependsOnPayload(typeof(T)) ? error.Message : null;
        }
    }

    private bool DependsOnPayload(Type type)
    {
        try
        {
            return _options.GetTypeInfo(type) is { Kind: not JsonTypeInfoKind.Object } or { PolymorphismOptions: not null };
        }
        catch (Exception error) when (error is NotSupportedException or InvalidOperationException)
        {
            return false;
        }
    }
}
