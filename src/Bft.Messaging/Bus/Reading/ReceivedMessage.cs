using System.Diagnostics;
using System.Text;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Messaging;

/// <summary>A verified message. It is a copy, so it stays valid after the loop has moved on.</summary>
public class ReceivedMessage
{
    private readonly MessageBus _bus;

    internal ReceivedMessage(MessageBus bus, in Delivery delivery, Envelope envelope, in Message content, MessageError? error)
    {
        Content = content with
        {
            Payload = content.Payload.ToArray(),
            Key = content.Key.ToArray(),
            Headers = content.Headers is null ? [] : [.. content.Headers
                .Where(header => !Envelope.IsReserved(header.Name))
                .Select(header => header with { Value = header.Value.ToArray() })],
        };
        (_bus, Topic, Sender, Position) = (bus, delivery.Topic, delivery.Publisher, delivery.MessagePosition);
        (Envelope, Error, IsRedelivery) = (envelope, error, delivery.IsRedelivery || delivery.IsPossibleRepeat);
        PublishedHash = envelope.IsAckRequested ? Sha256.Hash(delivery.Message.Payload.Span) : default;
        Counter = delivery.Incarnation.Counter;
        OrderPosition = delivery.OrderPosition;
        EndsBatch = delivery.Position == delivery.Batch.Count - 1;
    }

    private protected ReceivedMessage(ReceivedMessage other, MessageError? error)
    {
        (_bus, Content, Ack, Error, PublishedHash) = (other._bus, other.Content, other.Ack, error, other.PublishedHash);
        (Topic, Sender, Position, Envelope) = (other.Topic, other.Sender, other.Position, other.Envelope);
        (IsRedelivery, IsIdReused, Large, Manifest) = (other.IsRedelivery, other.IsIdReused, other.Large, other.Manifest);
        Counter = other.Counter;
        OrderPosition = other.OrderPosition;
        EndsBatch = other.EndsBatch;
    }

    /// <summary>The topic that the sender signed.</summary>
    public Topic Topic { get; }

    /// <summary>The key that signed the message.</summary>
    public PublicKey Sender { get; }

    /// <summary>The sender's name in cluster.yaml or the directory, or null if it has none. A retired key keeps it.</summary>
    public string? SenderName => _bus.Client.Cluster.NameOf(Sender);

    /// <summary>Where the message is in its stream.</summary>
    public MessagePosition Position { get; }

    /// <inheritdoc cref="Delivery.OrderPosition"/>
    public OrderPosition? OrderPosition { get; private protected init; }

    internal bool EndsBatch { get; }

    /// <summary>The type, id, time and expiry that the sender gave.</summary>
    public Envelope Envelope { get; private init; }

    /// <summary>Whether the message may have been delivered before, by an earlier run or in an abandoned stream.</summary>
    public bool IsRedelivery { get; private protected init; }

    /// <summary>With a <see cref="ReadOptions.DuplicateWindow"/>, whether the sender used this id before for another payload.</summary>
    public bool IsIdReused { get; internal set; }

    /// <summary>Whether its answer or confirmation was given up. <see cref="BusOptions.OnNotice"/> is told why.</summary>
    public bool IsUnanswerable { get; internal set; }

    /// <summary>Whether the message was encrypted from end to end.</summary>
    public bool IsEncrypted => Envelope.IsSealed;

    /// <summary>Whether the message came in parts. Its <see cref="Payload"/> is then empty; use <see cref="OpenRead"/>.</summary>
    public bool IsLarge => Envelope.Transfer is not null;

    /// <summary>Why the message cannot be used, or null. Acknowledge such a message too, so that it does not come again.</summary>
    public MessageError? Error { get; internal set; }

    /// <inheritdoc cref="Message.Payload"/>
    public ReadOnlyMemory<byte> Payload => Content.Payload;

    /// <summary>The length of the content in bytes, also for a large message.</summary>
    public long Length => Manifest?.Length ?? Payload.Length;

    /// <inheritdoc cref="Message.Subject"/>
    public string Subject => Content.Subject;

    /// <inheritdoc cref="Message.Key"/>
    public ReadOnlyMemory<byte> Key => Content.Key;

    /// <inheritdoc cref="Message.ContentType"/>
    public string ContentType => Content.ContentType;

    /// <summary>The application's headers, in order, without those of the <see cref="Envelope"/>.</summary>
    public IReadOnlyList<MessageHeader> Headers => Content.Headers!;

    internal MessageBus Bus => _bus;

    internal Message Content { get; private init; }

    /// <summary>The incarnation counter of its stream, which tells whether a purge covers it.</summary>
    internal ulong Counter { get; }

    /// <summary>The hash of the payload as it was certified, if the sender waits for a confirmation.</summary>
    internal Digest PublishedHash { get; }

    internal SpooledMessage? Large { get; init; }

    internal Manifest? Manifest { get; init; }

    internal Func<Task>? Ack { get; set; }

    /// <summary>Returns the payload as UTF-8 text. Bytes that are not UTF-8 become U+FFFD.</summary>
    public string GetText() => Encoding.UTF8.GetString(Payload.Span);

    /// <inheritdoc cref="Telemetry.StartProcessing(in Delivery)"/>
    public Activity? StartProcessing() => Telemetry.StartProcessing(Topic, Position, Headers);

    /// <summary>Opens the content of any message, large or not.</summary>
    /// <remarks>A large message can be read until it is acknowledged, or without a cursor until the loop moves on.</remarks>
    /// <exception cref="InvalidOperationException">The message has an error.</exception>
    public Stream OpenRead() =>
        Error is { Kind: not MessageErrorKind.Expired } ? throw new InvalidOperationException($"The message {Position} has no content. {Error.Description}")
        : Manifest is null ? new MemoryStream(Payload.ToArray(), writable: false)
        : Large!.OpenRead(Manifest);

    /// <summary>Marks this message as done. Call it before the loop ends; messages can be acknowledged in any order.</summary>
    /// <remarks>
    /// The cursor, if there is one, moves up to the first message of the stream that is not done. If the sender waits for
    /// the acknowledgement, it is first sent a confirmation, unless the message has an error or
    /// <see cref="IsUnanswerable"/>.
    /// </remarks>
    /// <exception cref="ObjectDisposedException">The loop has ended, so the message will come again.</exception>
    /// <exception cref="Bft.Storage.DiskException">The cursor could not be written.</exception>
    public virtual async Task AckAsync(CancellationToken cancellationToken = default)
    {
        if (Ack is not null && Error is null && Envelope is { IsAckRequested: true, Id: not null })
        {
            await _bus.Responder.ConfirmAsync(this, cancellationToken).ConfigureAwait(false);
        }

        await (Ack?.Invoke() ?? Task.CompletedTask).ConfigureAwait(false);
    }

    /// <summary>Answers this request, and acknowledges it once the answer is certified. A crash before that repeats it.</summary>
    /// <remarks>
    /// The answer goes to the reply topic of the request's signer. It is encrypted if the request was. If that topic is
    /// another organisation's and does not take it, the request <see cref="IsUnanswerable"/>, and is acknowledged too.
    /// </remarks>
    /// <exception cref="InvalidOperationException">This is not a request.</exception>
    /// <exception cref="PolicyException">The sender has no private reply topic. The request is not acknowledged.</exception>
    public Task ReplyAsync(Message answer, CancellationToken cancellationToken = default) => ReplyAsync(answer, isFailure: false, cancellationToken);

    /// <summary>Answers this request with the news that it failed.</summary>
    /// <inheritdoc cref="ReplyAsync(Message, CancellationToken)"/>
    public Task ReplyWithFailureAsync(string reason, CancellationToken cancellationToken = default) =>
        ReplyAsync(new Message(Encoding.UTF8.GetBytes(reason)), isFailure: true, cancellationToken);

    internal ReceivedMessage AsDeletion() =>
        new(this, error: null) { Envelope = Envelope with { IsDelete = true }, Content = Content with { Payload = default } };

    private async Task ReplyAsync(Message answer, bool isFailure, CancellationToken cancellationToken)
    {
        if (Envelope is not { Type: MessageType.Request, Id: not null })
        {
            throw new InvalidOperationException("Only a request with an id can be answered.");
        }

        await _bus.Responder.AnswerAsync(this, answer, isFailure, cancellationToken).ConfigureAwait(false);
        await AckAsync(cancellationToken).ConfigureAwait(false);
    }
}
