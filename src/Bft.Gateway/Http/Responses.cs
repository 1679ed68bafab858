using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Bft.Messaging;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>Answers a request with one line of JSON.</summary>
internal static class Responses
{
    private const string ContentType = "application/json";
    private const int PieceBytes = 48 * 1024;

    public static Task AnswerAsync<T>(this HttpContext http, T answer, JsonTypeInfo<T> format, string contentType = ContentType) =>
        http.AnswerInPiecesAsync(
            json =>
            {
                json.Write(answer, format);
                return Task.CompletedTask;
            },
            contentType);

    /// <summary>Answers with an object whose beginning may be sent before its end is written.</summary>
    public static async Task AnswerInPiecesAsync(this HttpContext http, Func<JsonOutput, Task> write, string contentType = ContentType)
    {
        http.Response.ContentType = contentType;
        using (JsonOutput json = new(http.Response.BodyWriter))
        {
            await write(json);
        }

        await http.Response.BodyWriter.WriteAsync("\n"u8.ToArray(), http.RequestAborted);
    }

    /// <summary>Writes the fields of a job or a mail. The caller acknowledges it next, so a large one comes with all its content.</summary>
    /// <remarks>That content is read from the disk only as fast as the client takes it.</remarks>
    public static async Task WriteReceivedAsync(
        this HttpContext http, Utf8JsonWriter fields, ReceivedMessage message, Action? onProgress = null)
    {
        MessageJson.WriteReceived(fields, message);
        if (message is not { IsLarge: true, Error: null })
        {
            return;
        }

        fields.WritePropertyName("payloadBase64");
        await SendAsync(); // A failure from here on must break the connection, and not append a problem to half an object.
        await using Stream content = message.OpenRead();
        byte[] piece = new byte[PieceBytes];
        int count;
        do
        {
            count = await content.ReadAsync(piece, http.RequestAborted);
            fields.WriteBase64StringSegment(piece.AsSpan(0, count), isFinalSegment: count == 0);
            await SendAsync();
            onProgress?.Invoke();
        }
        while (count > 0);

        async Task SendAsync()
        {
            await fields.FlushAsync(http.RequestAborted);
            await http.Response.BodyWriter.FlushAsync(http.RequestAborted);
        }
    }
}
