using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The one publisher of a topic, which all clients share. It is opened again after a failure. Thread-safe.</summary>
internal sealed class TopicWriter(Hub hub, Topic topic)
{
    private static readonly TimeSpan RetainWaitMax = TimeSpan.FromSeconds(2);
    private static readonly PublisherOptions Options = new() { DisposeTimeout = TimeSpan.FromSeconds(2) };

    private readonly Lock _opening = new();
    private Task<Publisher>? _publisher;
    private volatile CertifiedBatch? _last;

    public Topic Topic => topic;

    /// <summary>The end of what clients were told is certified. The feed may not have reached it yet.</summary>
    public Cursor Certified
    {
        get
        {
            Cursor end = new(topic);
            if (_last is { } last)
            {
                end.Set(last.Header.Id, new CursorPosition(last.Sequence.Following));
            }

            return end;
        }
    }

    public async ValueTask<PublishTicket> SendAsync(Message message, CancellationToken cancellationToken) =>
        await (await OpenAsync()).SendAsync(message, cancellationToken);

    /// <summary>Waits for the certificate, and keeps what a receipt needs.</summary>
    public async Task<PublishedMessage> PublishAsync(Message message, bool isRetained, CancellationToken cancellationToken)
    {
        PublishedMessage published = await (await OpenAsync()).PublishAsync(message, cancellationToken);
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

        return isRetained && hub.Feeds.TryGetValue(topic, out TopicFeed? feed) ? feed.WhenPassedAsync(batch, RetainWaitMax) : Task.CompletedTask;
    }

    /// <summary>A start calls this too, so that the first message does not wait for the connections.</summary>
    public Task<Publisher> OpenAsync()
    {
        lock (_opening)
        {
            if (_publisher is null or { IsFaulted: true } or { IsCompletedSuccessfully: true, Result.Completion.IsCompleted: true })
            {
                _publisher = ReopenAsync(_publisher);
            }

            return _publisher;
        }
    }

    private async Task<Publisher> ReopenAsync(Task<Publisher>? ended)
    {
        if (ended is { IsCompletedSuccessfully: true })
        {
            await (await ended).DisposeAsync();
        }

        return await hub.Client.OpenPublisherAsync(topic, Options, CancellationToken.None);
    }
}
