using System.Text;
using System.Text.Json;
using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>Reads the fields of an entry of definitions.json. A wrong one throws <see cref="JsonException"/>.</summary>
internal static class DefinitionFields
{
    public static string? Vhost(this JsonElement entry) => entry.OptionalText("vhost");

    public static string Text(this JsonElement entry, string field) =>
        entry.OptionalText(field) ?? throw new JsonException($"It needs a text in '{field}'.");

    public static string? OptionalText(this JsonElement entry, string field) => entry.Field(field) switch
    {
        null => null,
        { ValueKind: JsonValueKind.String } value => Short(value.GetString()!),
        _ => throw new JsonException($"'{field}' must be a text."),
    };

    public static bool Flag(this JsonElement entry, string field, bool usual) => entry.Field(field) switch
    {
        null => usual,
        { ValueKind: JsonValueKind.True or JsonValueKind.False } value => value.GetBoolean(),
        _ => throw new JsonException($"'{field}' must be true or false."),
    };

    /// <summary>Older versions of RabbitMQ write an empty table as an empty list.</summary>
    public static FieldTable Table(this JsonElement entry, string field) =>
        entry.Field(field) is not { } table || ValueOf(table) is { Type: 'A', Bytes.IsEmpty: true } ? default
        : ValueOf(table).Table ?? throw new JsonException($"'{field}' must be an object.");

    /// <summary>Returns null if the field is missing or null.</summary>
    public static JsonElement? Field(this JsonElement entry, string field) =>
        entry.ValueKind == JsonValueKind.Object && entry.TryGetProperty(field, out JsonElement value) && value.ValueKind != JsonValueKind.Null
            ? value
            : null;

    private static string Short(string text) => Encoding.UTF8.GetByteCount(text) <= WireText.ShortLengthMax
        ? text
        : throw new JsonException("A name is longer than 255 bytes.");

    private static FieldValue ValueOf(JsonElement value) => value.ValueKind switch
    {
        JsonValueKind.Object => FieldValue.Of(
            FieldTable.Of(value.EnumerateObject().Select(field => (WireText.FromUnicode(Short(field.Name)), ValueOf(field.Value))))),
        JsonValueKind.Array => FieldValue.Of(value.EnumerateArray().Select(ValueOf)),
        JsonValueKind.String => FieldValue.Of(WireText.FromUnicode(value.GetString()!)),
        JsonValueKind.Number when value.TryGetInt64(out long whole) => FieldValue.Of(whole),
        JsonValueKind.Number => FieldValue.Of(BitConverter.DoubleToInt64Bits(value.GetDouble())) with { Type = 'd' },
        JsonValueKind.True or JsonValueKind.False => FieldValue.Of(value.GetBoolean()),
        _ => new FieldValue('V', default),
    };
}
