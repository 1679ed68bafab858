using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Bft.Messaging;

/// <summary>Sends values as JSON, with System.Text.Json.</summary>
/// <param name="options">The serializer's options. The default is the web defaults, with camelCase names and public fields.</param>
public sealed class JsonMessageSerializer(JsonSerializerOptions? options = null) : IMessageSerializer
{
    private readonly JsonSerializerOptions _options = options ?? new(JsonSerializerDefaults.Web) { IncludeFields = true };

    /// <summary>The serializer with the default options.</summary>
    public static JsonMessageSerializer Default { get; } = new();

    /// <summary>Returns a serializer for the types of a generated context, as a trimmed or native program needs it.</summary>
    /// <remarks>The context's options apply. <see cref="Default"/> has <see cref="JsonSerializerDefaults.Web"/>.</remarks>
    public static JsonMessageSerializer For(JsonSerializerContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        return new JsonMessageSerializer(context.Options);
    }

    /// <inheritdoc/>
    public string ContentType => "application/json";

    /// <inheritdoc/>
    /// <exception cref="NotSupportedException">The options would leave out a public field of the type.</exception>
    public ReadOnlyMemory<byte> Serialize<T>(T value) => JsonSerializer.SerializeToUtf8Bytes(value, InfoOf<T>());

    /// <inheritdoc/>
    /// <exception cref="JsonException">
    /// The payload is not such a value. That includes an object that has none of its type's members, or spells one of
    /// them in another way.
    /// </exception>
    public T Deserialize<T>(ReadOnlyMemory<byte> payload) => Deserialize<T>(payload, requireAllMembers: false);

    internal T Deserialize<T>(ReadOnlyMemory<byte> payload, bool requireAllMembers) =>
        Deserialize(payload, InfoOf<T>(), requireAllMembers);

    internal static T Deserialize<T>(ReadOnlyMemory<byte> payload, JsonTypeInfo<T> type, bool requireAllMembers)
    {
        // Programs on Windows often begin a file with a byte order mark.
        payload = payload.Span.StartsWith(Encoding.UTF8.Preamble) ? payload[Encoding.UTF8.Preamble.Length..] : payload;
        T value = JsonSerializer.Deserialize(payload.Span, type)
            ?? throw new JsonException("The payload is the JSON value null.");
        new JsonMemberCheck(type.Options, requireAllMembers).Run(payload, type);
        return value;
    }

    /// <summary>Returns why no payload at all can be read as this type, or null. It tries an empty object.</summary>
    internal string? WhyUnreadable<T>()
    {
        JsonTypeInfo<T>? type = null;
        try
        {
            type = InfoOf<T>();
            _ = JsonSerializer.Deserialize("{}"u8, type);
            return null;
        }
        catch (Exception error) when (type is null && error is NotSupportedException or InvalidOperationException)
        {
            return error.Message;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The type's own constructor may refuse this payload and accept others. A cause that was never thrown has no source.
            bool isAboutType = error.GetBaseException() is (NotSupportedException or InvalidOperationException)
                and { Source: null or "System.Text.Json" };
            return isAboutType && type is { Kind: JsonTypeInfoKind.Object, PolymorphismOptions: null } ? error.Message : null;
        }
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Trimming turns reflection off for JSON.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Trimming turns reflection off for JSON.")]
    private JsonTypeInfo<T> InfoOf<T>()
    {
        if (JsonSerializer.IsReflectionEnabledByDefault)
        {
            _options.MakeReadOnly(populateMissingResolver: true);
        }
        else if (_options.TypeInfoResolver is null)
        {
            throw new NotSupportedException(
                $"This program cannot convert {typeof(T).Name} by reflection. List the type in a JsonSerializerContext, "
                + "and set BusOptions.Serializer to JsonMessageSerializer.For(context).");
        }

        _options.MakeReadOnly();
        return JsonFieldCheck.Checked(_options.GetTypeInfo<T>());
    }
}
