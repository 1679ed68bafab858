using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Gateway;

/// <summary>A client's message that has passed all checks.</summary>
internal sealed record Publication(Topic Topic, Message Message)
{
    /// <summary>Whether it is too large for one message of the cluster, and so is published in parts.</summary>
    public bool IsLarge { get; init; }
}

/// <summary>Publishes for all clients, and sees to it that they can read what they wrote. Thread-safe.</summary>
internal sealed class TopicWriter(Hub hub, PublisherPool publishers)
{
    private const int FailureMs = 10_000;

    private volatile CertifiedBatch? _last;
    private long _failingUntil;

    /// <summary>
    /// Whether a publisher's journal has failed lately. That wears off, because a gateway that is not ready gets no new
    /// try.
    /// </summary>
    public bool IsDiskFailing => hub.Time.MonotonicMs < Volatile.Read(ref _failingUntil);

    /// <summary>Notes why a message was not published, and returns whether the disk is the cause.</summary>
    public bool OnFailed(Exception error)
    {
        bool isDisk = error is DiskException || (error.InnerException is { } cause && OnFailed(cause));
        if (isDisk)
        {
            Volatile.Write(ref _failingUntil, hub.Time.MonotonicMs + FailureMs);
        }

        return isDisk;
    }

    /// <summary>Tells whether the gateway serves a topic, and its key may publish in it.</summary>
    public bool MayPublish(Topic topic) =>
        hub.Names.Serves(topic) && !hub.IsOwn(topic) && hub.Client.Cluster.MayPublish(topic, hub.Client.Identity);

    /// <summary>Returns the time with which a message is published.</summary>
    public DateTimeOffset TimeFor(Topic topic, string subject, bool isRetained)
    {
        if (!isRetained || hub.Names.NameOf(topic, subject) is not { } name)
        {
            return hub.Time.GetUtcNow();
        }

        using (hub.StateLock.Enter())
        {
            return hub.Retained.TimeFor(topic, name);
        }
    }

    /// <inheritdoc cref="RetainedStore.HasRoomFor"/>
    public bool MayRetain(Publication publication)
    {
        using (hub.StateLock.Enter())
        {
            return hub.Retained.HasRoomFor(publication.Topic, publication.Message);
        }
    }

    /// <summary>Returns a task that completes when the topic's feed will see what is published.</summary>
    /// <exception cref="TooManyTopicsException">The topic is new, and the gateway is at its limit.</exception>
    public Task Prepare(Topic topic) => hub.StateLock.Locked(() => hub.Topics.Open(topic)?.Positioned ?? Task.CompletedTask);

    /// <summary>Hands a message to the publisher. Call <see cref="Prepare"/> before, and <see cref="OnCertified"/> after.</summary>
    public ValueTask<PublishTicket> SendAsync(Publication publication, CancellationToken cancellationToken) => publication.IsLarge
        ? publishers.EnqueueLargeAsync(publication.Topic, publication.Message, cancellationToken)
        : publishers.EnqueueAsync(publication.Topic, publication.Message, cancellationToken);

    /// <summary>Waits for the certificate. Only a message with a receipt takes a batch of its own (G5).</summary>
    public async Task<PublishedMessage> PublishAsync(Publication publication, bool hasReceipt, CancellationToken cancellationToken)
    {
        await Prepare(publication.Topic).WaitAsync(cancellationToken);
        PublishedMessage published;
        if (hasReceipt)
        {
            published = await publishers.PublishAsync(publication.Topic, publication.Message, cancellationToken);
        }
        else
        {
            PublishTicket ticket = await SendAsync(publication, cancellationToken);
            published = new PublishedMessage(await ticket.Certified.WaitAsync(cancellationToken), ticket.Position);
        }

        OnCertified(published.Batch);
        return published;
    }

    /// <summary>Call it before the acknowledgement, so that a client that subscribes after that starts behind the message.</summary>
    public void OnCertified(CertifiedBatch batch)
    {
        hub.Monitoring.OnPublished();
        if (_last != batch)
        {
            using (hub.StateLock.Enter())
            {
                hub.Topics.Find(batch.Header.Topic)?.OnPublished(batch);
                _last = batch;
            }
        }
    }
}
