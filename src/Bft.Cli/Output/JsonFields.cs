using System.Text.Json;

namespace Bft.Cli.Output;

/// <summary>Writes a field that holds a list, or a number that may be null.</summary>
internal static class JsonFields
{
    public static void WriteNumberOrNull(this Utf8JsonWriter fields, string name, long? value)
    {
        if (value is { } number)
        {
            fields.WriteNumber(name, number);
        }
        else
        {
            fields.WriteNull(name);
        }
    }

    public static void WriteStrings(this Utf8JsonWriter fields, string name, IEnumerable<string> values) =>
        fields.WriteArray(name, values, fields.WriteStringValue);

    public static void WriteNumbers(this Utf8JsonWriter fields, string name, IEnumerable<int> values) =>
        fields.WriteArray(name, values, fields.WriteNumberValue);

    public static void WriteObjects<T>(this Utf8JsonWriter fields, string name, IEnumerable<T> items, Action<T> writeFields) =>
        fields.WriteArray(name, items, item =>
        {
            fields.WriteStartObject();
            writeFields(item);
            fields.WriteEndObject();
        });

    public static void WriteArray<T>(this Utf8JsonWriter fields, string name, IEnumerable<T> items, Action<T> writeValue)
    {
        fields.WriteStartArray(name);
        foreach (T item in items)
        {
            writeValue(item);
        }

        fields.WriteEndArray();
    }
}
