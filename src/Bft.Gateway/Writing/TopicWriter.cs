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
internal sealed class TopicWriter(
    BftClient client, TopicSet feeds, TopicSource source, RetainedStore retained, NameMap names, StateLock stateLock,
    LargeMessageRoom largeRoom, Limits limits, Monitoring monitoring, TimeProvider time) : IAsyncDisposable
{
    private const int FailureMs = 10_000;

    private readonly PublisherPool _publishers = new(client, ReceiptRule.ForUsers(GatewayOptions.Publishing), source.CallsForTopics);
    private volatile CertifiedBatch? _last;
    private long _uncertifiedBytes;
    private long _failingUntil;

    /// <summary>
    /// Whether a publisher's journal has failed lately. That wears off, because a gateway that is not ready gets no new
    /// try.
    /// </summary>
    public bool IsDiskFailing => time.MonotonicMs < Volatile.Read(ref _failingUntil);

    public int PublishersMax { get; } = source.CallsForTopics;

    /// <summary>A connection's share shrinks with the free memory, so that some is always left for the others.</summary>
    public long ConnectionShare =>
        Math.Clamp((limits.PublishBytes - Volatile.Read(ref _uncertifiedBytes)) / 4, Limits.GuaranteedBytes, Limits.InFlightBytes);

    /// <summary>A large message exceeds any share, so it must wait until the memory of all connections has room.</summary>
    public bool HasRoomForLarge => Volatile.Read(ref _uncertifiedBytes) < limits.PublishBytes;

    /// <summary>Counts the bytes of all clients that wait for a certificate.</summary>
    public void CountBytes(long change) => Interlocked.Add(ref _uncertifiedBytes, change);

    /// <summary>Opens a topic's publisher, which finishes what earlier runs have left with one witness (P7).</summary>
    public Task OpenAsync(Topic topic, CancellationToken cancellationToken) => _publishers.OpenAsync(topic, cancellationToken);

    /// <summary>Opens as many publishers as fit, so that the first messages need not wait. One that fails opens later.</summary>
    public async Task OpenAheadAsync(IEnumerable<Topic> topics) =>
        await Task.WhenAll(topics.Where(MayPublish).Take(PublishersMax).Select(topic => OpenAsync(topic, CancellationToken.None)))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    public void CloseIdle(TimeSpan idleTime) => _publishers.CloseIdle(idleTime);

    public ValueTask DisposeAsync() => _publishers.DisposeAsync();

    /// <summary>Notes why a message was not published, and returns whether the disk is the cause.</summary>
    public bool OnFailed(Exception error)
    {
        bool isDisk = error is DiskException || (error.InnerException is { } cause && OnFailed(cause));
        if (isDisk)
        {
            Volatile.Write(ref _failingUntil, time.MonotonicMs + FailureMs);
        }

        return isDisk;
    }

    /// <summary>Tells whether the gateway serves a topic, and its key may publish in it.</summary>
    public bool MayPublish(Topic topic) =>
        names.Serves(topic) && !client.IsOwn(topic) && client.Cluster.MayPublish(topic, client.Identity);

    /// <summary>Returns the time with which a message is published.</summary>
    public DateTimeOffset TimeFor(Topic topic, string subject, bool isRetained)
    {
        if (!isRetained || names.NameOf(topic, subject) is not { } name)
        {
            return time.GetUtcNow();
        }

        using (stateLock.Enter())
        {
            return retained.TimeFor(topic, name);
        }
    }

    /// <inheritdoc cref="RetainedStore.HasRoomFor"/>
    public bool MayRetain(Publication publication)
    {
        using (stateLock.Enter())
        {
            return retained.HasRoomFor(publication.Topic, publication.Message);
        }
    }

    /// <summary>Returns a task that completes when the topic's feed will see what is published.</summary>
    /// <exception cref="TooManyTopicsException">The topic is new, and the gateway is at its limit.</exception>
    public Task Prepare(Topic topic) => stateLock.Locked(() => feeds.Open(topic)?.Positioned ?? Task.CompletedTask);

    /// <summary>Hands a message to the publisher. Call <see cref="Prepare"/> before, and <see cref="OnCertified"/> after.</summary>
    public async ValueTask<PublishTicket> SendAsync(Publication publication, CancellationToken cancellationToken)
    {
        if (publication.IsLarge)
        {
            IDisposable? room = await largeRoom.ReserveAsync(publication.Topic, publication.Message.Payload.Length, cancellationToken);

            // Parts that are given up would keep their room, so a message that has begun is finished even if its client leaves.
            return await SendLargeAsync(publication, room, room is null ? cancellationToken : CancellationToken.None).WaitAsync(cancellationToken);
        }

        await largeRoom.WhenOpenAsync(publication.Topic, cancellationToken);
        return await _publishers.EnqueueAsync(publication.Topic, publication.Message, cancellationToken);
    }

    /// <inheritdoc cref="LargeMessageRoom.BytesMaxIn"/>
    public long? LargeBytesMaxIn(Topic topic) => largeRoom.BytesMaxIn(topic);

    /// <inheritdoc cref="PublisherPool.WhyWaiting"/>
    public string? WhyWaiting(Topic topic) => _publishers.WhyWaiting(topic);

    /// <summary>Waits for the certificate. Only a message with a receipt takes a batch of its own (G5).</summary>
    public async Task<PublishedMessage> PublishAsync(Publication publication, bool hasReceipt, CancellationToken cancellationToken)
    {
        await Prepare(publication.Topic).WaitAsync(cancellationToken);
        PublishedMessage published;
        if (hasReceipt)
        {
            published = await _publishers.PublishAsync(publication.Topic, publication.Message, cancellationToken);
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
        monitoring.OnPublished();
        if (_last != batch)
        {
            using (stateLock.Enter())
            {
                feeds.Find(batch.Header.Topic)?.OnPublished(batch);
                _last = batch;
            }
        }
    }

    private async Task<PublishTicket> SendLargeAsync(Publication publication, IDisposable? room, CancellationToken cancellationToken)
    {
        // It may outlast its connection, and with it that connection's count.
        long bytes = room is null ? 0 : publication.Message.Payload.Length;
        CountBytes(bytes);
        try
        {
            return await _publishers.EnqueueLargeAsync(publication.Topic, publication.Message, cancellationToken);
        }
        finally
        {
            CountBytes(-bytes);
            room?.Dispose();
        }
    }
}
