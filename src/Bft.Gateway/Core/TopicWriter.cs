using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>A client's message that has passed all checks.</summary>
internal sealed record Publication(TopicWriter Writer, Message Message, bool IsRetained);

/// <summary>Publishes in one topic for all clients, and sees to it that they can read what they wrote. Thread-safe.</summary>
internal sealed class TopicWriter(Hub hub, PublisherPool publishers, Topic topic)
{
    private static readonly TimeSpan RetainWaitMax = TimeSpan.FromSeconds(2);

    private volatile CertifiedBatch? _last;

    public Topic Topic => topic;

    /// <summary>The last batch that clients were told is certified. The feed may not have reached it yet.</summary>
    public CertifiedBatch? LastCertified => _last;

    /// <summary>Returns the time with which a message is published.</summary>
    public DateTimeOffset TimeFor(string subject, bool isRetained) =>
        isRetained && hub.FeedOf(topic) is { } feed && hub.Names.NameOf(topic, subject) is { } name ? feed.RetainTimeFor(name) : DateTimeOffset.UtcNow;

    public ValueTask<PublishTicket> SendAsync(Message message, CancellationToken cancellationToken) =>
        publishers.EnqueueAsync(topic, message, cancellationToken);

    /// <summary>Waits for the certificate, and keeps what a receipt needs.</summary>
    public async Task<PublishedMessage> PublishAsync(Message message, bool isRetained, CancellationToken cancellationToken)
    {
        PublishedMessage published = await publishers.PublishAsync(topic, message, cancellationToken);
        await OnCertifiedAsync(published.Batch, isRetained);
        return published;
    }

    /// <summary>Call it before the acknowledgement. A client that subscribes after that must find a retained message.</summary>
    public Task OnCertifiedAsync(CertifiedBatch batch, bool isRetained)
    {
        hub.Monitoring.OnPublished();
        if (_last is not { } last || last.Header.Id != batch.Header.Id || last.Sequence < batch.Sequence)
        {
            _last = batch;
        }

        return isRetained && hub.FeedOf(topic) is { } feed ? feed.WhenPassedAsync(batch, RetainWaitMax) : Task.CompletedTask;
    }
}
