using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>The routes that publish one message, or many at once. Thread-safe.</summary>
internal sealed class PublishRoutes(BftClient client, TopicWriter writer, OwnPositions positions, DirectoryWatch directory)
{
    public async Task PublishAsync(HttpContext http, User user, Topic topic, byte[] body, CancellationToken cancellationToken)
    {
        http.Request.Allow("subject", "key", "receipt", "retain", "ordered", "timeout");
        (bool wantsReceipt, bool isRetained) = (http.Request.Flag("receipt"), http.Request.Flag("retain"));
        Message message = http.Request.Message(body);
        message = isRetained ? message with { Headers = [.. message.Headers!, new(Entry.RetainHeader, "1"u8.ToArray())] } : message;
        message = new Envelope { Id = http.Request.Id(user), Time = writer.TimeFor(topic, message.Subject, isRetained) }.Wrap(message);
        if (isRetained && !writer.MayRetain(new(topic, message)))
        {
            throw new Problem(429, RetainedStore.NoRoom);
        }

        bool wantsPosition = await WantsPositionAsync(http.Request, topic, cancellationToken);
        PublishedMessage published = await CertifyAsync(new(topic, message), wantsReceipt, cancellationToken);
        MessagePosition at = published.MessagePosition;
        PublishedAnswer answer = new(topic.Name, at.Stream.ToString(), at.Sequence.Value, at.Index, OrderPosition: null, Receipt: null);
        OrderedBatch? placed = wantsPosition ? await WaitForPositionAsync(published.Batch, NoPosition, cancellationToken) : null;
        byte[]? receipt = wantsReceipt ? (placed?.ToReceipt(at.Index) ?? published.ToReceipt()).Encode() : null;
        answer = answer with { OrderPosition = placed?.PositionOf(at.Index).ToString(), Receipt = receipt };
        await http.AnswerAsync(answer, AnswerJson.Default.PublishedAnswer);

        Problem NoPosition(Exception error) =>
            new(504, "The message is certified, but has no position yet. It gets one when the order goes on, so do not repeat it.", error)
            {
                Certified = answer,
            };
    }

    /// <summary>Checks all messages before it sends the first, and keeps their order.</summary>
    public async Task PublishManyAsync(HttpContext http, User user, Topic topic, byte[] body, CancellationToken cancellationToken)
    {
        http.Request.Allow("ordered", "timeout");
        List<Message> messages = MessageList.Read(
            body, user, http.Request.IdempotencyKey(), writer.TimeFor(topic, "", isRetained: false), client.Cluster.Limits);
        bool wantsPositions = await WantsPositionAsync(http.Request, topic, cancellationToken);
        List<PublishedMessage> certified = await CertifyAllAsync(topic, messages, cancellationToken);

        List<PlacedMessage> answers = new(certified.Count);
        foreach (IGrouping<CertifiedBatch, PublishedMessage> batch in certified.GroupBy(message => message.Batch))
        {
            OrderedBatch? placed = wantsPositions ? await WaitForPositionAsync(batch.Key, NoPositions, cancellationToken) : null;
            string stream = batch.Key.Header.Id.ToString();
            foreach (PublishedMessage message in batch)
            {
                answers.Add(new(stream, message.Sequence.Value, message.Position, placed?.PositionOf(message.Position).ToString()));
            }
        }

        await http.AnswerAsync(new PublishedManyAnswer(topic.Name, answers.Count, answers), AnswerJson.Default.PublishedManyAnswer);

        Problem NoPositions(Exception error) =>
            new(504, "All messages are certified, but some have no position yet. Do not repeat them.", error)
            {
                Accepted = certified.Count,
            };
    }

    private async Task<PublishedMessage> CertifyAsync(Publication publication, bool wantsReceipt, CancellationToken cancellationToken)
    {
        try
        {
            return await writer.PublishAsync(publication, wantsReceipt, cancellationToken);
        }
        catch (OperationCanceledException error)
        {
            throw ProblemOf(error, publication.Topic);
        }
    }

    private async Task<List<PublishedMessage>> CertifyAllAsync(Topic topic, List<Message> messages, CancellationToken cancellationToken)
    {
        List<PublishTicket> tickets = new(messages.Count);
        try
        {
            await writer.Prepare(topic).WaitAsync(cancellationToken);
            foreach (Message message in messages)
            {
                tickets.Add(await writer.SendAsync(new Publication(topic, message), cancellationToken));
            }

            await Task.WhenAll(tickets.Select(ticket => ticket.Certified).Distinct()).WaitAsync(cancellationToken);
        }
        catch (Exception error) when (error is BftException or OperationCanceledException or IOException or ObjectDisposedException)
        {
            Problem problem = ProblemOf(error, topic);
            int accepted = Acknowledge(tickets).Count;
            throw new Problem(problem.Status, $"{accepted} of {messages.Count} messages are certified. The next has failed: {problem.Message}", error)
            {
                Accepted = accepted,
            };
        }

        return Acknowledge(tickets);
    }

    /// <summary>Returns the messages up to the first that is not certified.</summary>
    private List<PublishedMessage> Acknowledge(List<PublishTicket> tickets)
    {
        List<PublishedMessage> certified = new(tickets.Count);
        foreach (PublishTicket ticket in tickets.TakeWhile(ticket => ticket.Certified.IsCompletedSuccessfully))
        {
            certified.Add(new PublishedMessage(ticket.Certified.Result, ticket.Position));
            writer.OnCertified(ticket.Certified.Result);
        }

        return certified;
    }

    private Problem ProblemOf(Exception error, Topic topic) => error is OperationCanceledException && writer.WhyWaiting(topic) is { } cause
        ? new Problem(504, $"The message was not certified in time, because {cause}. {Problem.RepeatAdvice}")
        : Problem.Of(error);

    private async Task<bool> WantsPositionAsync(HttpRequest request, Topic topic, CancellationToken cancellationToken)
    {
        if (!request.Flag("ordered"))
        {
            return false;
        }

        // The topic may have been ordered a moment ago.
        await directory.TryLearnAsync(() => positions.WhyNot(topic) is null, cancellationToken);
        return positions.WhyNot(topic) is { } reason ? throw new Problem(409, reason) : true;
    }

    /// <summary>The batch is certified, so every failure of the wait must tell the caller not to repeat it.</summary>
    private async Task<OrderedBatch> WaitForPositionAsync(
        CertifiedBatch batch, Func<Exception, Problem> explain, CancellationToken cancellationToken)
    {
        try
        {
            return await positions.WaitAsync(batch, cancellationToken);
        }
        catch (Exception error) when (error is BftException or OperationCanceledException)
        {
            throw explain(error);
        }
    }
}
