using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Bft.Gateway;

/// <summary>Reads the body of a request that does many things at once. It is a JSON array, and a bad entry fails all.</summary>
internal static class EntryLists
{
    private const int EntriesMax = 10_000;

    private static Problem NoArray => new(400, "The body must be one JSON array of objects.") { Accepted = 0 };

    /// <param name="body">The request's body.</param>
    /// <param name="format">The fields of an entry.</param>
    /// <param name="convert">Checks an entry, whose index it also gets, and throws a <see cref="Problem"/> for a bad one.</param>
    /// <exception cref="Problem">The body is no such array, is too long, or has a bad entry.</exception>
    public static List<TResult> Read<TEntry, TResult>(ReadOnlySpan<byte> body, JsonTypeInfo<TEntry> format, Func<TEntry, int, TResult> convert)
    {
        Utf8JsonReader reader = new(body);
        try
        {
            if (!reader.Read() || reader.TokenType != JsonTokenType.StartArray)
            {
                throw NoArray;
            }

            List<TResult> results = ReadEntries(ref reader, format, convert);

            // This throws if anything follows the array.
            reader.Read();
            return results;
        }
        catch (JsonException)
        {
            throw NoArray;
        }
    }

    private static List<TResult> ReadEntries<TEntry, TResult>(
        ref Utf8JsonReader reader, JsonTypeInfo<TEntry> format, Func<TEntry, int, TResult> convert)
    {
        List<TResult> results = [];
        try
        {
            while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
            {
                if (results.Count == EntriesMax)
                {
                    throw new Problem(413, $"A request may have {EntriesMax} entries.");
                }

                TEntry entry = JsonSerializer.Deserialize(ref reader, format) ?? throw new Problem(400, "It is null.");
                results.Add(convert(entry, results.Count));
            }

            return results;
        }
        catch (Exception error) when (error is JsonException or Problem)
        {
            string cause = error is JsonException json ? WhyUnreadable(json, format) : error.Message;
            throw new Problem((error as Problem)?.Status ?? 400, $"The entry at index {results.Count} is bad, so none was accepted. {cause}")
            {
                Entry = results.Count,
                Accepted = 0,
            };
        }
    }

    /// <summary>The library's own message names the types of this program.</summary>
    private static string WhyUnreadable(JsonException error, JsonTypeInfo format)
    {
        string what = error.Path is ['$', '.', .. var field] ? $"Its field '{field}' is unknown or invalid." : "It is no JSON object.";
        return $"{what} An entry may have: {string.Join(", ", format.Properties.Select(property => property.Name))}.";
    }
}

/// <summary>A message to publish, with the fields that readers get.</summary>
internal sealed record MessageEntry(
    string? Payload, byte[]? PayloadBase64, string? Subject, string? Key, byte[]? KeyBase64, string? ContentType, string? Id, HeaderEntry?[]? Headers);

internal sealed record HeaderEntry(string? Name, string? Value);

/// <summary>What a worker says about one delivery of a job.</summary>
internal sealed record ResultEntry(string? Job, string? Action, string? Delay, string? Reason);

/// <summary>The JSON that clients send. A misspelled field would otherwise be ignored in silence.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    AllowDuplicateProperties = false)]
[JsonSerializable(typeof(MessageEntry))]
[JsonSerializable(typeof(ResultEntry))]
internal sealed partial class EntryJson : JsonSerializerContext;
