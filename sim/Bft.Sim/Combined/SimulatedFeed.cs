using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>A subscription whose batches, gaps and purges wait in a queue for its client's task.</summary>
internal sealed class SimulatedFeed(SimulatedCluster cluster, ReadingClient client, Topic topic, SubscriptionOptions options, bool isSearch = false)
    : SubscriptionCalls(cluster, client, topic, options, isSearch), IOrderFeed
{
    private readonly Queue<FeedItem> _items = new();
    private readonly ReadingClient _client = client;
    private readonly Topic _topic = topic;
    private readonly Action<SlotsSkipped>? _onSkipped = options.OnSkipped;
    private SubscriptionException? _failure;

    public bool HasReachedEnd => Driver.IsOver;

    /// <exception cref="SubscriptionException">The subscription has ended.</exception>
    public FeedItem? TryTake() => _items.TryDequeue(out FeedItem? item) ? item : _failure is null ? null : throw _failure;

    /// <exception cref="SubscriptionException">The subscription has ended before.</exception>
    public async Task UntilAsync(Func<bool> isOver)
    {
        await _client.UntilAsync(() => _failure is not null || isOver()).ConfigureAwait(false);
        if (_failure is not null)
        {
            throw _failure;
        }
    }

    public async ValueTask<FeedItem?> NextAsync(long timeoutMs)
    {
        long untilMs = _client.SteadyMs + timeoutMs;
        await UntilAsync(() => _items.Count > 0 || _client.SteadyMs >= untilMs).ConfigureAwait(false);
        return TryTake();
    }

    public ValueTask DisposeAsync()
    {
        _client.Close(this);
        return default;
    }

    public override void Deliver(ReceivedBatch covered, bool isPossibleRepeat)
    {
        VerifiedBatch batch = covered.Batch;
        BatchStatement statement = batch.Statement.Statement;
        FeedItem item = new() { Stream = statement.Header, Slot = batch.Reference.Slot, Bytes = ReceiverDriver.CostOf(batch), Batch = covered };
        Driver.Credit.Remove(item.Bytes);
        if (BuiltInTopics.OrderedBy(_topic.Name) is null)
        {
            _items.Enqueue(item);
        }
        else
        {
            DecodedMessage[] records = DecodedBody.Read(statement.Body, batch.Body, Cluster.Committee.Limits);
            _items.Enqueue(item with { Batch = null, Messages = [.. records.Select(one => (ReadOnlyMemory<byte>)one.Message.Payload.ToArray())] });
            item.Release();
        }
    }

    public override void Purged(Purge purge) => _items.Enqueue(new FeedItem { Purge = purge });

    public override void Stopped(SubscriptionException reason) => _failure ??= reason;

    public override void Refused(string why, bool isOutOfCalls = false) => _failure = new SubscriptionRefusedException(_topic, why);

    protected override void OnSkipped(SlotsSkipped gap)
    {
        _onSkipped?.Invoke(gap);
        _items.Enqueue(new FeedItem { Gap = gap });
    }
}
