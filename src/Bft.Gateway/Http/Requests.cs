using System.Buffers;
using System.Text;
using System.Text.Json;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>Reads the parts of a request, and writes JSON answers.</summary>
internal static class Requests
{
    private static readonly TimeSpan TimeMax = TimeSpan.FromMinutes(10);

    /// <summary>A misspelled parameter would otherwise be ignored in silence.</summary>
    public static void Allow(this HttpRequest request, params string[] parameters)
    {
        if (request.Query.Keys.FirstOrDefault(key => !parameters.Contains(key, StringComparer.Ordinal)) is { } unknown)
        {
            throw new Problem(400, $"The parameter '{unknown}' is unknown. This route takes: {(parameters.Length == 0 ? "none" : string.Join(", ", parameters))}.");
        }
    }

    public static string? Text(this HttpRequest request, string name) =>
        request.Query[name] is { Count: <= 1 } value ? (string?)value : throw new Problem(400, $"The parameter '{name}' appears twice.");

    public static bool Flag(this HttpRequest request, string name) => request.Text(name) switch
    {
        null or "false" or "0" => false,
        "" or "true" or "1" => true,
        _ => throw new Problem(400, $"The parameter '{name}' must be true or false."),
    };

    public static TimeSpan? Time(this HttpRequest request, string name) => request.Text(name) is not { } text ? null
        : Quantity.Duration(text.Any(char.IsLetter) ? text : text + "s") is { } time && time > TimeSpan.Zero && time <= TimeMax ? time
        : throw new Problem(400, $"The parameter '{name}' must be a duration such as 5s, and at most 10m.");

    public static TimeSpan Timeout(this HttpRequest request) => request.Time("timeout") ?? TimeSpan.FromSeconds(30);

    public static string? Id(this HttpRequest request) => request.Headers["Idempotency-Key"].ToString().Trim('"') is { Length: > 0 } id ? id : null;

    /// <summary>The server refuses a body above its limit, by the declared length if there is one.</summary>
    public static async Task<byte[]> BodyAsync(this HttpRequest request)
    {
        using MemoryStream body = new();
        await request.Body.CopyToAsync(body, request.HttpContext.RequestAborted);
        return body.ToArray();
    }

    public static async Task<Message> MessageAsync(this HttpRequest request) => new(await request.BodyAsync())
    {
        Subject = request.Text("subject") ?? "",
        Key = Encoding.UTF8.GetBytes(request.Text("key") ?? ""),
        ContentType = request.ContentType ?? "",
        Headers = [.. request.Headers.Where(header => header.Key.StartsWith("ce-", StringComparison.OrdinalIgnoreCase)).SelectMany(
            header => header.Value.Select(value => new MessageHeader(header.Key.ToLowerInvariant(), Encoding.UTF8.GetBytes(value ?? ""))))],
    };

    public static void WriteObject(this IBufferWriter<byte> output, Action<Utf8JsonWriter> fields)
    {
        using Utf8JsonWriter json = new(output);
        json.WriteStartObject();
        fields(json);
        json.WriteEndObject();
    }

    public static async Task AnswerAsync(this HttpContext http, Action<Utf8JsonWriter> fields, string contentType = "application/json")
    {
        http.Response.ContentType = contentType;
        http.Response.BodyWriter.WriteObject(fields);
        await http.Response.BodyWriter.WriteAsync("\n"u8.ToArray(), http.RequestAborted);
    }
}
