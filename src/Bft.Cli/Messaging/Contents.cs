using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Messaging;

namespace Bft.Cli.Messaging;

/// <summary>The content of a received message, which may be too large for memory or missing.</summary>
internal static class Contents
{
    private const int PieceBytes = 1 << 20;

    /// <summary>Each piece is valid until the next one is asked for.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> PiecesOf(ReceivedMessage message, int pieceBytes = PieceBytes)
    {
        using Stream content = message.OpenRead();
        byte[] buffer = new byte[pieceBytes];
        while (content.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false) is > 0 and int count)
        {
            yield return buffer.AsMemory(0, count);
        }
    }

    /// <summary>Returns one line for people.</summary>
    public static string LineOf(ReceivedMessage message) =>
        message.Error is { } error ? $"({error.Description}) {PayloadText.AsLine(message.Payload.Span)}".TrimEnd()
        : message.IsLarge ? $"(a large message of {Counted.Bytes(message.Length)}; --raw writes it to a file or a pipe)"
        : message.Envelope.IsDelete ? "(deleted)"
        : (message.Envelope.IsFailure ? "(failed) " : "") + PayloadText.AsLine(message.Payload.Span);
}
