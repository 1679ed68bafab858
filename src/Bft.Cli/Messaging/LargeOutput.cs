using System.Buffers.Text;
using System.CommandLine;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Configuration;
using Bft.Messaging;

namespace Bft.Cli.Messaging;

/// <summary>Writes a large message that counts as read afterwards. A line that only names it would lose its content.</summary>
internal static class LargeOutput
{
    /// <summary>A multiple of three, so that only the last piece has padding.</summary>
    private const int PieceBytes = 3 << 18;

    public static Option<string?> SpoolBytes { get; } = new("--spool-bytes")
    {
        HelpName = "SIZE",
        Description = "Give each sender this much disk for the parts of its large messages. Default: 4GiB.",
    };

    /// <exception cref="CommandException">The option is no size.</exception>
    public static long? SpoolBytesOf(Session session) => !session.Has(SpoolBytes) ? null
        : Quantity.Bytes(session.Get(SpoolBytes)!) is > 0 and long bytes ? bytes
        : throw new CommandException(ExitCode.Usage, $"--spool-bytes needs a size above 0. {Quantity.SizeAdvice}");

    /// <exception cref="CommandException">The output cannot take the content in this format.</exception>
    public static void RequireRoom(IRecordOutput output, MessageFormat format, ReceivedMessage message) => CommandException.ThrowIf(
        output.IsTerminal || format == MessageFormat.Text,
        $"the next message, from {MessagePrinter.SenderOf(message)}, has {Counted.Bytes(message.Length)}, which is too large to show. "
        + "It stays unread. Write it to a file or a pipe with --raw or --json.",
        ExitCode.Invalid);

    /// <exception cref="CommandException">The message lacks parts, and the user has not given it up.</exception>
    public static void RequireParts(Session session, ReceivedMessage message)
    {
        if (message.Error is { Kind: MessageErrorKind.IncompleteParts } error && !session.Get(SubscribeOptions.AllowGaps))
        {
            throw new CommandException(
                ExitCode.Invalid,
                $"the next message, from {MessagePrinter.SenderOf(message)}, stays unread. {error.Description} "
                + "A cursor's next run asks the witnesses for the missing parts. To go on without the message, pass --allow-gaps.");
        }
    }

    /// <summary>Writes a message's line of JSON, with the content as its last field.</summary>
    public static void WriteJson(IRecordOutput output, ReadOnlySpan<byte> line, ReceivedMessage message)
    {
        byte[] end = [.. "\"}\n"u8];
        byte[] start = [.. line[..^"}\n".Length], .. ",\"payloadBase64\":\""u8];
        long length = start.Length + ((message.Length + 2) / 3 * 4) + end.Length;
        output.WritePieces(Base64Of(message).Prepend(start).Append(end), length);
    }

    private static IEnumerable<ReadOnlyMemory<byte>> Base64Of(ReceivedMessage message)
    {
        byte[] text = new byte[Base64.GetMaxEncodedToUtf8Length(PieceBytes)];
        foreach (ReadOnlyMemory<byte> piece in Contents.PiecesOf(message, PieceBytes))
        {
            Base64.EncodeToUtf8(piece.Span, text, out _, out int written);
            yield return text.AsMemory(0, written);
        }
    }
}
