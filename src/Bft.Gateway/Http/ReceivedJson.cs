using System.Text.Json;
using Bft.Messaging;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>Answers with jobs or mail. The caller acknowledges them next, so a large one comes with all its content.</summary>
internal static class ReceivedJson
{
    private const int PieceBytes = 48 * 1024;

    /// <summary>Answers with one object, whose fields may be sent before the last one is written.</summary>
    public static async Task AnswerInPiecesAsync(this HttpContext http, Func<Utf8JsonWriter, Task> fields)
    {
        http.Response.ContentType = "application/json";
        await using (Utf8JsonWriter json = new(http.Response.BodyWriter))
        {
            json.WriteStartObject();
            await fields(json);
            json.WriteEndObject();
        }

        await http.Response.BodyWriter.WriteAsync("\n"u8.ToArray(), http.RequestAborted);
    }

    /// <summary>Writes a message's fields. It reads a large content from the disk only as fast as the client takes it.</summary>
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
