using System.Buffers;
using System.Text;
using System.Text.Json;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;

namespace Bft.Gateway;

/// <summary>Reads the parts of a request, and writes JSON answers.</summary>
internal static class Requests
{
    private static readonly TimeSpan TimeMax = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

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

    public static TimeSpan? Time(this HttpRequest request, string name, TimeSpan? max = null, bool mayBeZero = false) =>
        request.Text(name) is not { } text ? null
        : Quantity.Duration(text.Any(char.IsLetter) ? text : text + "s") is { } time
            && (time > TimeSpan.Zero || mayBeZero) && time <= (max ?? TimeMax) ? time
        : throw new Problem(400, $"The parameter '{name}' must be a duration such as 5s, {(mayBeZero ? "" : "above 0 ")}"
            + $"and at most {(int)(max ?? TimeMax).TotalMinutes}m.");

    public static int? Number(this HttpRequest request, string name, int max) => request.Text(name) is not { } text ? null
        : Quantity.Count(text) is { } number && number >= 1 && number <= max ? (int)number
        : throw new Problem(400, $"The parameter '{name}' must be a number from 1 to {max}.");

    /// <summary>
    /// Returns the subject filters. A plus sign is a space in a query, but as a whole level it is meant as the
    /// wildcard.
    /// </summary>
    public static string[] Filters(this HttpRequest request)
    {
        List<string> filters = [];
        foreach (QueryStringEnumerable.EncodedNameValuePair pair in new QueryStringEnumerable(request.QueryString.Value))
        {
            if (pair.DecodeName().Span is "subject")
            {
                string[] levels = pair.EncodedValue.ToString().Replace("%2F", "/", StringComparison.OrdinalIgnoreCase).Split('/');
                filters.Add(string.Join('/', levels.Select(level => level == "+" ? level : Uri.UnescapeDataString(level.Replace('+', ' ')))));
            }
        }

        return [.. filters];
    }

    public static TimeSpan Timeout(this HttpRequest request) => request.Time("timeout") ?? TimeSpan.FromSeconds(30);

    public static string? Id(this HttpRequest request, User user)
    {
        if (user.IdFor(request.Headers["Idempotency-Key"].ToString().Trim('"')) is not { Length: > 0 } id)
        {
            return null;
        }

        return Encoding.UTF8.GetByteCount(id) <= Envelope.IdBytesMax
            ? id
            : throw new Problem(400, $"The Idempotency-Key is too long. With the user's name and a colon, it may have {Envelope.IdBytesMax} bytes.");
    }

    /// <summary>
    /// Receives the body for as long as it makes progress. A large one waits for memory, which it keeps until the
    /// answer.
    /// </summary>
    /// <remarks>The server refuses a body above its limit, by the declared length if there is one.</remarks>
    public static Task<byte[]> BodyAsync(this HttpRequest request, Hub hub)
    {
        UploadBudget.Upload upload = new(hub.Uploads);
        request.HttpContext.Response.RegisterForDispose(upload);
        return request.BodyAsync(hub, upload);
    }

    public static async Task<byte[]> BodyAsync(this HttpRequest request, Hub hub, UploadBudget.Upload upload)
    {
        HttpContext http = request.HttpContext;
        using CancellationTokenSource stall = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, hub.Stopping);
        using MemoryStream body = new();
        byte[] part = new byte[Math.Clamp(request.ContentLength ?? int.MaxValue, 1, Limits.GuaranteedBytes)];
        try
        {
            stall.CancelAfter(StallTimeout);
            for (int read; (read = await request.Body.ReadAsync(part, stall.Token)) > 0; stall.CancelAfter(StallTimeout))
            {
                await body.WriteAsync(part.AsMemory(0, read), CancellationToken.None);
                stall.CancelAfter(System.Threading.Timeout.InfiniteTimeSpan);
                await upload.OnReceivedAsync(body.Length, stall.Token);
            }
        }
        catch (OperationCanceledException) when (!http.RequestAborted.IsCancellationRequested)
        {
            throw new Problem(503,
                "The body made no progress for 30 s, or the gateway is stopping. Nothing was done, so try again.");
        }

        return body.ToArray();
    }

    public static Message Message(this HttpRequest request, byte[] body) => new(body)
    {
        Subject = request.Text("subject") ?? "",
        Key = Encoding.UTF8.GetBytes(request.Text("key") ?? ""),
        ContentType = request.ContentType ?? "",
        Headers = [.. request.Headers.Where(header => IsKept(header.Key.ToLowerInvariant())).SelectMany(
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

    private static bool IsKept(string header) => header.StartsWith("ce-", StringComparison.Ordinal)
        || header is Entry.ExchangeHeader or Entry.RoutingKeyHeader;
}
