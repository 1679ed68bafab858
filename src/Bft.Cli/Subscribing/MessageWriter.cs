using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Bft.Cli.Files;
using Bft.Cli.Messaging;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Cli.Subscribing;

/// <summary>How messages are written.</summary>
internal enum MessageFormat
{
    /// <summary>A line each, for people: who, where in the stream, what.</summary>
    Text,

    /// <summary>Their bytes, one after the other.</summary>
    Raw,

    /// <summary>An object each.</summary>
    Json,
}

/// <summary>Writes verified messages, and keeps the digest of all their bytes.</summary>
/// <param name="output">Where to.</param>
/// <param name="format">How.</param>
/// <param name="cluster">Names the publishers.</param>
internal sealed class MessageWriter(IRecordOutput output, MessageFormat format, ClusterFile cluster) : IDisposable
{
    /// <summary>A batch is normally written in one piece. This bounds the memory when its text is much larger.</summary>
    private const int PendingBytesMax = 4 * 1024 * 1024;

    private readonly MemoryStream _pending = new(); // whole messages only
    private readonly bool _isTerminal = output.IsTerminal;
    private readonly IncrementalHash _digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly ConcurrentQueue<SlotsSkipped> _skipped = new();
    private (PublicKey Key, string? Name) _named;
    private (StreamId Id, string Stream, string Publisher)? _spelled;
    private readonly Signal _skip = new();
    private JsonLines? _json;
    private volatile bool _isBusy;

    /// <summary>Whether text says that a position is one in an order, because its reader has not asked for either kind.</summary>
    public bool LabelsOrder { get; init; }

    /// <summary>Something was written and is not flushed yet: whoever reads it may be slow. On any thread.</summary>
    public bool IsBusy => _isBusy;

    /// <summary>Messages written, those that cannot be decoded included.</summary>
    public long Count { get; private set; }

    /// <summary>Messages that no receiver can decode (R1).</summary>
    public long Unreadable { get; private set; }

    /// <summary>Payload bytes written.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether a raw payload was escaped because the output is a terminal.</summary>
    public bool HasEscapedRaw { get; private set; }

    /// <summary>SHA-256 of all payloads, one after the other.</summary>
    public string Sha256 => Convert.ToHexStringLower(_digest.GetCurrentHash());

    /// <summary>Completes when an event waits for <see cref="Flush"/>.</summary>
    public Task EventWaiting => _skip.Next is var next && _skipped.IsEmpty ? next : Task.CompletedTask;

    private JsonLines Json => _json ??= new JsonLines(_pending);

    /// <summary>Returns the present settings, because the directory names new publishers while the command runs.</summary>
    public Func<ClusterFile> Cluster { get; init; } = () => cluster;

    /// <summary>What no witness keeps any more is an event, before the first message behind it. On any thread: it is written with the next message, or by the next flush.</summary>
    public void Skip(SlotsSkipped skipped)
    {
        if (format == MessageFormat.Json)
        {
            _skipped.Enqueue(skipped);
            _skip.Set();
        }
    }

    /// <param name="delivery">The message as it was certified.</param>
    /// <param name="decoded">The same message, if it was decrypted or assembled, or was checked for being a duplicate.</param>
    public void Write(in ShownMessage delivery, ReceivedMessage? decoded = null)
    {
        _isBusy = true;
        WriteSkipped();
        Count++;
        ReadOnlyMemory<byte> payload = decoded?.Payload ?? delivery.Message.Payload;
        if (decoded is { IsLarge: true, Error: null })
        {
            WriteLarge(decoded);
        }
        else if (delivery.Error == DecodeError.None && decoded?.Error is null)
        {
            Bytes += payload.Length;
            _digest.AppendData(payload.Span);
        }
        else
        {
            Unreadable++;
        }

        switch (format)
        {
            case MessageFormat.Raw when decoded is { Error: not null } || (decoded is { IsLarge: true } && _isTerminal):
                Session.Warn($"Left out a message from {NameOf(delivery.Publisher)}: {Contents.LineOf(decoded)}");
                break;
            case MessageFormat.Raw when _isTerminal:
                byte[] shown = Encoding.UTF8.GetBytes(PayloadText.WithLineEnds(payload.Span));
                HasEscapedRaw |= shown.Length != payload.Length;
                _pending.Write(shown);
                break;
            case MessageFormat.Raw:
                _pending.Write(payload.Span);
                break;
            case MessageFormat.Json when output.IsCommitted && decoded is { IsLarge: true, Error: null }:
                WriteJson(delivery, decoded);
                byte[] line = _pending.ToArray();
                _pending.SetLength(0);
                LargeOutput.WriteJson(output, line, decoded);
                break;
            case MessageFormat.Json:
                WriteJson(delivery, decoded);
                break;
            default:
                WriteText(delivery, decoded);
                break;
        }

        if (_pending.Length >= PendingBytesMax)
        {
            WritePending();
        }
    }

    /// <summary>Nothing is held back any more.</summary>
    public void Flush()
    {
        _isBusy = true;
        WriteSkipped();
        WritePending();
        _isBusy = false;
    }

    public void Dispose()
    {
        _pending.Dispose();
        _digest.Dispose();
        _json?.Dispose();
    }

    private void WritePending()
    {
        int length = (int)_pending.Length;
        _pending.SetLength(0);
        if (length > 0)
        {
            output.Write(_pending.GetBuffer().AsSpan(0, length));
        }
    }

    /// <summary>Writes the content if the output is raw. The count of bytes and the digest include it in every format.</summary>
    private void WriteLarge(ReceivedMessage message)
    {
        if (output.IsCommitted)
        {
            LargeOutput.RequireRoom(output, format, message);
        }

        WritePending();
        Bytes += message.Length;
        IEnumerable<ReadOnlyMemory<byte>> pieces = Contents.PiecesOf(message).Select(piece =>
        {
            _digest.AppendData(piece.Span);
            return piece;
        });
        output.WritePieces(pieces.Where(_ => format == MessageFormat.Raw && !_isTerminal), message.Length);
    }

    private string? FindName(PublicKey key) =>
        (_named = _named is { Name: not null } && _named.Key == key ? _named : (key, Cluster().NameOf(key))).Name;

    private string NameOf(PublicKey key) => FindName(key) is { } name ? PlainText.Escape(name) : key.ToString()[..8];

    private void WriteText(in ShownMessage delivery, ReceivedMessage? decoded)
    {
        string text = decoded is not null ? Contents.LineOf(decoded)
            : delivery.Error == DecodeError.None ? PayloadText.AsLine(delivery.Message.Payload.Span)
            : $"(malformed message: {delivery.Error})";
        long batch = delivery.OrderPosition?.Batch ?? (long)delivery.Sequence.Value;
        string label = LabelsOrder && delivery.OrderPosition is not null ? "order " : "";
        string line = string.Create(CultureInfo.InvariantCulture, $"{NameOf(delivery.Publisher)} {label}{batch}:{delivery.Position}  {text}\n");
        _pending.Write(Encoding.UTF8.GetBytes(line));
    }

    private void WriteSkipped()
    {
        while (_skipped.TryDequeue(out SlotsSkipped? skipped))
        {
            Json.Write(new SkippedEvent(
                Stream: skipped.IsOfOrder ? null : skipped.Stream.ToString(),
                Order: skipped.IsOfOrder ? skipped.Stream.ToString() : null,
                First: skipped.First.Value,
                Floor: skipped.Floor.Value,
                Withheld: skipped.IsWithheld));
        }
    }

    private void WriteJson(in ShownMessage delivery, ReceivedMessage? decoded)
    {
        // Most messages follow one of the same stream, and spelling the keys again would cost as much as writing them.
        if (_spelled is not { } spelled || spelled.Id != delivery.Stream)
        {
            spelled = (delivery.Stream, delivery.Stream.ToString(), delivery.Publisher.ToString());
            _spelled = spelled;
        }

        bool isMalformed = delivery.Error != DecodeError.None;
        ContentJson content = decoded is null ? new(delivery.Message) : new(decoded);
        Json.Write(new MessageEvent(
            Event: "message",
            Publisher: spelled.Publisher,
            Name: FindName(delivery.Publisher),
            Stream: spelled.Stream,
            Sequence: delivery.Sequence.Value,
            Position: delivery.Position,
            OrderPosition: delivery.OrderPosition?.ToString(),
            Redelivery: delivery.IsRedelivery,
            PossibleRepeat: delivery.IsPossibleRepeat,
            Deliveries: null,
            Error: isMalformed ? delivery.Error.ToString() : null,
            Content: isMalformed ? null : content));
    }
}
