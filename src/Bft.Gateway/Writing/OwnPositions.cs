using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Tells publishing clients their positions in an ordered topic, as the topic's feed reads them. Thread-safe.</summary>
internal sealed class OwnPositions
{
    /// <summary>A caller asks as soon as its batch is certified, so only a burst of other batches can come in between.</summary>
    private const int BatchesMax = 4096;

    private readonly BftClient _client;
    private readonly TopicSet _feeds;
    private readonly StateLock _stateLock;
    private readonly Dictionary<Slot, Placement> _placed = []; // bound: BatchesMax
    private readonly Queue<Slot> _oldestFirst = new(); // bound: the same

    public OwnPositions(BftClient client, TopicSet feeds, StateLock stateLock)
    {
        _client = client;
        _feeds = feeds;
        _stateLock = stateLock;
        feeds.OnRead += (_, batch, _) => OnRead(batch);
    }

    /// <summary>Says why a client cannot wait for a position in a topic, or returns null.</summary>
    public string? WhyNot(Topic topic)
    {
        if (_client.Cluster.OrderOf(topic) is null)
        {
            return $"The topic '{topic}' is not ordered, so its messages get no position.";
        }

        return _stateLock.Locked(() => _feeds.MayRead(topic)) ? null : $"The gateway's key may not read '{topic}', so it cannot learn positions.";
    }

    /// <summary>Waits until a certified batch of the gateway has its position.</summary>
    /// <exception cref="OrderException">The batch has got none.</exception>
    public async Task<OrderedBatch> WaitAsync(CertifiedBatch batch, CancellationToken cancellationToken)
    {
        await _stateLock.Locked(() => _feeds.Find(batch.Header.Topic)?.WhenPassedAsync(batch, cancellationToken) ?? Task.CompletedTask);
        return _stateLock.Locked(() => _placed.GetValueOrDefault(new Slot(batch.Header.Id, batch.Sequence))) is { } placement
            ? new OrderedBatch(batch, placement)
            : throw new OrderException(batch.Header.Topic, "the message is certified, but the gateway has not learned its position. Do not repeat it.");
    }

    private void OnRead(DeliveredBatch batch)
    {
        if (batch.Placement is not { } placement || batch.Header.Publisher != _client.Identity)
        {
            return;
        }

        Slot slot = new(batch.Header.Id, batch.Sequence);
        if (_placed.TryAdd(slot, placement))
        {
            _oldestFirst.Enqueue(slot);
            if (_oldestFirst.Count > BatchesMax)
            {
                _placed.Remove(_oldestFirst.Dequeue());
            }
        }
    }
}
