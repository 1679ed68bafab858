using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Microsoft.AspNetCore.Connections;

namespace Bft.Gateway;

/// <summary>Gives a POST in HTTP/1.0 that declares no length an empty body, which Kestrel does only in HTTP/1.1.</summary>
/// <remarks>By default, nginx passes `curl -X POST` on in that form, and as the only request of a connection.</remarks>
internal static class BodilessPosts
{
    private const int HeadBytesMax = 16 * 1024;

    public static async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next, TimeSpan timeout, CancellationToken stopping)
    {
        IDuplexPipe transport = connection.Transport;
        if (await TakeHeadAsync(transport.Input, timeout, stopping) is not { } head)
        {
            await next(connection);
            return;
        }

        // The input stays open, because its end would mean that the client has left.
        Pipe input = new();
        await input.Writer.WriteAsync(Encoding.Latin1.GetBytes($"{head}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"), CancellationToken.None);
        connection.Transport = new Duplex(input.Reader, transport.Output);
        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
            await input.Writer.CompleteAsync();
        }
    }

    /// <summary>Consumes and returns the head of such a request. Anything else is left to Kestrel, with its own timeouts.</summary>
    private static async Task<string?> TakeHeadAsync(PipeReader input, TimeSpan timeout, CancellationToken stopping)
    {
        using CancellationTokenSource limit = TimeProvider.System.StartTimeout(timeout, stopping); // as Kestrel's own
        try
        {
            while (true)
            {
                ReadResult read = await input.ReadAsync(limit.Token);
                ReadOnlySequence<byte> bytes = read.Buffer;
                string text = Encoding.Latin1.GetString(bytes.Slice(0, Math.Min(bytes.Length, HeadBytesMax)));
                int end = text.IndexOf("\r\n\r\n", StringComparison.Ordinal);
                if (end < 0 && !read.IsCompleted && text.Length < HeadBytesMax && text.StartsWith('P'))
                {
                    input.AdvanceTo(bytes.Start, bytes.End);
                    continue;
                }

                string? head = end > 0 && LacksLength(text[..end]) ? text[..end] : null;
                input.AdvanceTo(head is null ? bytes.Start : bytes.End);
                return head;
            }
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            return null;
        }
    }

    private static bool LacksLength(string head) => head.StartsWith("POST ", StringComparison.Ordinal)
        && head.Split("\r\n", 2)[0].EndsWith(" HTTP/1.0", StringComparison.Ordinal)
        && !head.Contains("\nContent-Length:", StringComparison.OrdinalIgnoreCase)
        && !head.Contains("\nTransfer-Encoding:", StringComparison.OrdinalIgnoreCase);

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
