using System.Text;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Sends answers and confirmations back to the senders of messages.</summary>
internal sealed class Responder(MessageBus bus, PrivateTopics topics)
{
    private BftClient Client => bus.Client;

    public Task AnswerAsync(ReceivedMessage request, Message answer, bool isFailure, CancellationToken cancellationToken) =>
        UnlessUnanswerableAsync(request, SendAnswerAsync(request, answer, isFailure, cancellationToken), cancellationToken);

    public async Task ConfirmAsync(ReceivedMessage message, CancellationToken cancellationToken)
    {
        await Client.LearnSenderAsync(message.Sender, cancellationToken).ConfigureAwait(false);
        await UnlessUnanswerableAsync(message, SendConfirmationAsync(message, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
    }

    public bool CanAnswer(ReceivedMessage request)
    {
        try
        {
            _ = RepliesTo(request);
            return true;
        }
        catch (PolicyException problem)
        {
            ReportUnanswerable(request, problem);
            return false;
        }
    }

    /// <summary>A requester without a key is told so, because the answer to an encrypted request must not be readable.</summary>
    private async Task SendAnswerAsync(
        ReceivedMessage request, Message answer, bool isFailure, CancellationToken cancellationToken)
    {
        Topic replies = RepliesTo(request);
        Sealer sealer = Sealer.Plain;
        try
        {
            // A request that opened but is of another type is answered in secret too, because the reason may quote it.
            if (request is { IsEncrypted: true, Error: null or { Kind: MessageErrorKind.NotDeserializable or MessageErrorKind.RequestFailed } })
            {
                sealer = await bus.Encryption.SealerAsync(
                    replies, () => [topics.ClientWith(request.Sender)], cancellationToken, request.Envelope.ReplyKey)
                        .ConfigureAwait(false);
            }
        }
        catch (MissingKeyException missing)
        {
            answer = new Message(Encoding.UTF8.GetBytes(missing.Message));
            isFailure = true;
        }

        Envelope envelope = new() { Type = MessageType.Response, InReplyTo = request.Envelope.Id, Time = bus.Now, IsFailure = isFailure };
        await SendBackAsync(request, sealer.Wrap(envelope, answer), ReceiptNeed.None, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>A sender that cannot be answered must not keep its message from being acknowledged.</summary>
    private async Task SendConfirmationAsync(ReceivedMessage message, CancellationToken cancellationToken)
    {
        if (!message.IsUnanswerable && CanAnswer(message))
        {
            Message acceptance = new Envelope { Type = MessageType.Control, InReplyTo = message.Envelope.Id, Time = bus.Now }
                .Wrap(Acceptance.Of(message.Topic.Name, message.Position, message.PublishedHash));

            // The sender hands its receipt to others, so it must show no other answer.
            await SendBackAsync(message, acceptance, ReceiptNeed.OwnBatch, cancellationToken).ConfigureAwait(false);
        }
    }

    private Task SendBackAsync(ReceivedMessage request, Message answer, ReceiptNeed receipt, CancellationToken cancellationToken) =>
        Client.ForeignSenderOf(request.Sender) is null
            ? bus.Publishers.SendAsync(RepliesTo(request), answer, receipt, cancellationToken)
            : bus.Publishers.SendUnlessClosedAsync(RepliesTo(request), answer, receipt, cancellationToken);

    private Topic RepliesTo(ReceivedMessage request) => topics.RepliesOf(topics.ClientWith(request.Sender), Client.Identity);

    private void ReportUnanswerable(ReceivedMessage request, PolicyException problem)
    {
        request.IsUnanswerable = true;
        bus.Options.OnUnanswerable?.Invoke(request, problem);
        string reason = problem.Message.Replace("\n ", "", StringComparison.Ordinal);
        bus.Report(BusNoticeKind.Unanswerable, request.Topic, request.Position,
            PlainText.Escape($"The sender of the message {request.Position} cannot be answered. {reason}"));
    }

    /// <summary>Neither a sender that is removed nor another organisation's reply topic may stop the responder.</summary>
    private async Task UnlessUnanswerableAsync(ReceivedMessage message, Task answering, CancellationToken cancellationToken)
    {
        try
        {
            await answering.ConfigureAwait(false);
        }
        catch (BftException error) when (Client.HasDirectory() && error is PolicyException or PublishRefusedException)
        {
            if (Client.ForeignSenderOf(message.Sender) is not null
                && !await IsOwnFaultAsync(error, cancellationToken).ConfigureAwait(false))
            {
                ReportUnanswerable(message, error as PolicyException ?? new PolicyException(error.Message));
                return;
            }

            await bus.Directory.LearnAsync(cancellationToken).ConfigureAwait(false);
            if (Client.Cluster.ClientOf(message.Sender) is not null || CanAnswer(message))
            {
                throw;
            }
        }
    }

    /// <summary>A key that can answer nobody must leave its mail for the key that replaces it.</summary>
    private async Task<bool> IsOwnFaultAsync(BftException error, CancellationToken cancellationToken)
    {
        switch ((error as PublishRefusedException)?.Reason)
        {
            case RefusalReason.OverLimit:
                return error is not PublishRefusedException { IsGuestLimit: true };
            case RefusalReason.TooFarAhead:
                return false;
            case null or RefusalReason.NotAllowed or RefusalReason.UnknownTopic:
                // A removed key cannot read its own removal, and learns of it only by a refusal.
                Task reading = Client.Directory.RefreshAsync(cancellationToken);
                await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellationToken.ThrowIfCancellationRequested();
                return reading.Exception?.InnerException is TooFewAnswersException { IsRefusal: true }
                    || Client.Cluster.ClientOf(Client.Identity) is null;
            default:
                return true;
        }
    }
}
