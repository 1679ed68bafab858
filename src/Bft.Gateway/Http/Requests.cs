using System.Text;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;

namespace Bft.Gateway;

/// <summary>Reads the parts of a request.</summary>
internal static class Requests
{
    private static readonly TimeSpan TimeMax = TimeSpan.FromMinutes(10);

    public static string ClientAddress(this HttpContext http) => $"{http.Connection.RemoteIpAddress}:{http.Connection.RemotePort}";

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
        TimeOf(request.Text(name), name, max, mayBeZero);

    public static TimeSpan? TimeOf(string? text, string name, TimeSpan? max, bool mayBeZero) =>
        text is null ? null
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

    public static string IdempotencyKey(this HttpRequest request) => request.Headers["Idempotency-Key"].ToString().Trim('"');

    public static string? Id(this HttpRequest request, User user) => IdOf(user, request.IdempotencyKey(), "Idempotency-Key");

    /// <summary>Returns the id of a message for which the user has chosen a text, which the error calls <paramref name="name"/>.</summary>
    public static string? IdOf(User user, string? chosen, string name)
    {
        if (user.IdFor(chosen) is not { Length: > 0 } id)
        {
            return null;
        }

        return Encoding.UTF8.GetByteCount(id) <= Envelope.IdBytesMax
            ? id
            : throw new Problem(400, $"The {name} is too long. With the user's name and a colon, it may have {Envelope.IdBytesMax} bytes.");
    }

    public static Message Message(this HttpRequest request, byte[] body) => new(body)
    {
        Subject = request.Text("subject") ?? "",
        Key = Encoding.UTF8.GetBytes(request.Text("key") ?? ""),
        ContentType = request.ContentType ?? "",
        Headers = [.. request.Headers.Where(header => IsKept(header.Key.ToLowerInvariant())).SelectMany(
            header => header.Value.Select(value => new MessageHeader(header.Key.ToLowerInvariant(), Encoding.UTF8.GetBytes(value ?? ""))))],
    };

    public static bool IsKept(string header) => header.StartsWith("ce-", StringComparison.Ordinal)
        || header is Entry.ExchangeHeader or Entry.RoutingKeyHeader;
}
