using System.Buffers;
using System.Text;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Messaging;

/// <summary>Prints received messages on standard output as text, raw bytes or JSON.</summary>
/// <param name="format">The format.</param>
/// <param name="isDurable">Whether printing waits for the disk or for a pipe's reader, because the message is acknowledged next.</param>
/// <param name="stop">Ends the wait for a pipe's reader.</param>
internal sealed class MessagePrinter(MessageFormat format, bool isDurable, CancellationToken stop = default) : IDisposable
{
    private readonly StandardRecords _output = new(isDurable, stop);

    /// <summary>Whether a line of text has the message's key before its payload.</summary>
    public bool ShowsKeys { get; init; }

    public static MessageFormat FormatOf(Session session, bool isRaw) =>
        isRaw && session.IsJson ? throw new CommandException(ExitCode.Usage, "use only one of --raw and --json.")
        : isRaw ? MessageFormat.Raw
        : session.IsJson ? MessageFormat.Json
        : MessageFormat.Text;

    public static string SenderOf(ReceivedMessage message) => PlainText.Escape(message.SenderName ?? message.Sender.ToString()[..8]);

    /// <param name="kind">The name of the JSON event.</param>
    /// <param name="message">The message.</param>
    public void Print(string kind, ReceivedMessage message)
    {
        bool needsContent = _output.IsCommitted && message is { IsLarge: true, Error: null };
        if (needsContent)
        {
            LargeOutput.RequireRoom(_output, format, message);
        }

        if (needsContent && format == MessageFormat.Json)
        {
            LargeOutput.WriteJson(_output, Json(kind, message), message);
        }
        else if (format == MessageFormat.Raw && message is { IsLarge: true, Error: null } && !_output.IsTerminal)
        {
            ((IRecordOutput)_output).WritePieces(Contents.PiecesOf(message), message.Length);
        }
        else if (format == MessageFormat.Raw && message.Error is { } error)
        {
            Session.Warn($"Left out a message from {SenderOf(message)}. {error.Description}");
        }
        else
        {
            _output.Write(RecordOf(kind, message));
        }
    }

    /// <summary>Prints messages with one write, so that they share a flush. None may be large or have an error.</summary>
    public void PrintAll(string kind, IEnumerable<ReceivedMessage> messages)
    {
        ArrayBufferWriter<byte> records = new();
        foreach (ReceivedMessage message in messages)
        {
            records.Write(RecordOf(kind, message));
        }

        _output.Write(records.WrittenSpan);
    }

    public void Dispose() => _output.Dispose();

    private static byte[] Json(string kind, ReceivedMessage message)
    {
        using MemoryStream line = new();
        using JsonLines json = new(line);
        json.Write(new MessageEvent(
            Event: kind,
            Publisher: message.Sender.ToString(),
            Name: message.SenderName,
            Stream: message.Position.Stream.ToString(),
            Sequence: message.Position.Sequence.Value,
            Position: message.Position.Index,
            OrderPosition: message.OrderPosition?.ToString(),
            Redelivery: message.IsRedelivery,
            PossibleRepeat: null,
            Deliveries: (message as Job)?.DeliveryCount,
            Error: null,
            Content: new ContentJson(message)));
        return line.ToArray();
    }

    private ReadOnlySpan<byte> RecordOf(string kind, ReceivedMessage message) => format switch
    {
        MessageFormat.Json => Json(kind, message),
        MessageFormat.Raw when !_output.IsTerminal => message.Payload.Span,
        MessageFormat.Raw when !message.IsLarge => Encoding.UTF8.GetBytes(PayloadText.WithLineEnds(message.Payload.Span).TrimEnd('\n') + "\n"),
        _ => Encoding.UTF8.GetBytes($"{SenderOf(message)}  {(ShowsKeys ? PayloadText.AsLine(message.Key.Span) + "  " : "")}{Contents.LineOf(message)}\n"),
    };
}
