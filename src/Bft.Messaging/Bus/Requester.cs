using System.Globalization;
using System.Runtime.CompilerServices;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Sends messages that are answered: requests, and mail whose sender waits for its acceptance.</summary>
internal sealed class Requester(MessageBus bus, PrivateTopics topics, TimeProvider time) : IAsyncDisposable
{
    private const string ClockHint =
        "If the recipient is running, compare the clocks: it skips a message that has expired by its own clock.";

    private static readonly TimeSpan TimeoutMax = TimeSpan.FromDays(49);

    private readonly ReplyListener _listener = new(bus);

    /// <summary>Yields each responder's first answer, until all have answered or the time is over.</summary>
    public async IAsyncEnumerable<Reply> AskAsync(Question question, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        TimeSpan left = TimeSpan.FromTicks(Math.Max((Checked(question.Timeout) - question.Spent).Ticks, 1));
        PublicKey[] keys = [.. question.Responders.Select(responder => topics.ClientNamed(responder.Name).Key)];
        Topic replies = topics.RepliesOf(topics.ClientWith(bus.Client.Identity), keys);
        DateTimeOffset now = time.GetUtcNow();
        Envelope envelope = question.Envelope with
        {
            Type = MessageType.Request,
            Id = question.Envelope.Id ?? Guid.NewGuid().ToString("n"),
            Time = now,
            Expires = question.Envelope.Expires < now + left ? question.Envelope.Expires : now + left,
        };
        using CancellationTokenSource timeout = new(left, time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        (Sealer sealer, string? replyKey) = await InTimeAsync(
            SealerAsync(question, either.Token), "The witnesses did not answer", "Nothing was sent.").ConfigureAwait(false);
        Message request = question.Message = sealer.Wrap(envelope with { ReplyKey = replyKey }, question.Message);
        using ReplyListener.Expectation expectation = await InTimeAsync(
            _listener.ExpectAsync(replies, envelope.Id, envelope.IsAckRequested ? MessageType.Control : MessageType.Response, keys, either.Token),
            "The witnesses did not answer", "Nothing was sent.").ConfigureAwait(false);
        question.Published = await InTimeAsync(
            bus.Publishers.PublishAsync(question.Topic, request, either.Token),
            "The message was not certified", "It may still be delivered until it expires.").ConfigureAwait(false);
        while (await NextAsync().ConfigureAwait(false) is { } reply)
        {
            yield return reply;
        }

        async Task<Reply?> NextAsync()
        {
            try
            {
                return await expectation.Replies.WaitToReadAsync(either.Token).ConfigureAwait(false)
                    && expectation.Replies.TryRead(out Reply? next) ? next : null;
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                // Answers that came in time count, even if the caller was slow to take them.
                return expectation.Replies.TryRead(out Reply? waiting) ? waiting : null;
            }
        }

        async Task<T> InTimeAsync<T>(Task<T> step, string what, string outcome)
        {
            try
            {
                return await step.ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (timeout.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
            {
                throw new ReplyTimeoutException($"{what} within {Seconds(question.Timeout)}. {outcome}");
            }
        }
    }

    /// <summary>Returns as soon as <paramref name="matching"/> responders have given the same answer.</summary>
    public async Task<ReceivedMessage> AgreeAsync(Question question, int matching, CancellationToken cancellationToken)
    {
        List<ReceivedMessage> answers = [];
        int most = 0;
        await foreach ((ReceivedMessage answer, _) in AskAsync(question, cancellationToken).ConfigureAwait(false))
        {
            answers.Add(answer);
            most = Math.Max(most, answers.Count(other => IsSame(other, answer)));
            if (most >= matching)
            {
                return answer;
            }

            if (most + question.Responders.Count - answers.Count < matching)
            {
                throw new NoAgreementException(
                    $"The responders disagree: {matching} matching answers are needed, but at most {most} of the {answers.Count} that came match.",
                    answers);
            }
        }

        string silent =
            Names(question.Responders.Where(responder => !answers.Exists(answer => answer.SenderName == responder.Name)));
        throw new ReplyTimeoutException(
            $"No answer came from {silent} within {Seconds(question.Timeout)}. The request was certified, and may have been handled. "
            + ClockHint);
    }

    public async Task<SendResult> SendAndWaitAsync(Question question, CancellationToken cancellationToken)
    {
        await foreach (Reply reply in AskAsync(question, cancellationToken).ConfigureAwait(false))
        {
            return Acceptance.Confirms(reply.Message.Payload, question.Message.Payload.Span)
                ? new SendResult(question.Published, reply.Receipt)
                : throw new NoAgreementException($"The confirmation from {Names(question.Responders)} names another payload than the one sent.", [reply.Message]);
        }

        throw new ReplyTimeoutException(
            $"{Names(question.Responders)} did not accept the message within {Seconds(question.Timeout)}. "
            + "It was certified and has now expired, but may have been accepted at the last moment. " + ClockHint);
    }

    public static TimeSpan Checked(TimeSpan timeout) => timeout > TimeSpan.Zero && timeout <= TimeoutMax
        ? timeout
        : throw new ArgumentException("A timeout must be above 0 and at most 49 days.", nameof(timeout));

    public ValueTask DisposeAsync() => _listener.DisposeAsync();

    /// <summary>The answer to an encrypted request is encrypted too, so the requester needs a key of its own.</summary>
    private async Task<(Sealer Sealer, string? ReplyKey)> SealerAsync(Question question, CancellationToken cancellationToken)
    {
        Sealer sealer = await bus.SealerAsync(question.Topic, question.Options, question.Responders, cancellationToken).ConfigureAwait(false);
        return (sealer, sealer.Key is not null && !question.Envelope.IsAckRequested
            ? await bus.Encryption.PrepareForAnswerAsync(cancellationToken).ConfigureAwait(false)
            : null);
    }

    private static bool IsSame(ReceivedMessage one, ReceivedMessage other) =>
        one.Error?.Kind == other.Error?.Kind && one.Envelope.IsFailure == other.Envelope.IsFailure && one.Payload.Span.SequenceEqual(other.Payload.Span)
        && string.Equals(one.ContentType, other.ContentType, StringComparison.Ordinal);

    private static string Names(IEnumerable<ClientEntry> clients) => PlainText.Escape(string.Join(", ", clients.Select(one => one.Name)));

    public static string Seconds(TimeSpan span) => string.Create(CultureInfo.InvariantCulture, $"{span.TotalSeconds:0.###} s");
}

/// <summary>A message to send, and whose answers to wait for.</summary>
internal sealed record Question(Topic Topic, Message Message, Envelope Envelope, IReadOnlyList<ClientEntry> Responders, TimeSpan Timeout, SendOptions? Options)
{
    /// <summary>It is replaced by the message as it is published.</summary>
    public Message Message { get; set; } = Message;

    /// <summary>It is set before the first answer is passed on.</summary>
    public PublishedMessage Published { get; set; }

    /// <summary>The part of the timeout that has passed while the directory was read.</summary>
    public TimeSpan Spent { get; init; }
}
