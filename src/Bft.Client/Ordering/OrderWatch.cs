using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receipts;

namespace Bft.Client;

/// <summary>A published batch that has its position in an ordered topic.</summary>
public sealed class OrderedBatch
{
    private readonly CertifiedBatch _batch;
    private readonly Placement _placement;

    internal OrderedBatch(CertifiedBatch batch, Placement placement)
    {
        _batch = batch;
        _placement = placement;
    }

    /// <summary>Returns the place in the order of the message at this position of the batch.</summary>
    public OrderPosition PositionOf(int position) => new(_placement.Position, position);

    /// <summary>Makes a receipt that also proves the position.</summary>
    /// <inheritdoc cref="CertifiedBatch.ToReceipt" path="/exception"/>
    public Receipt ToReceipt(params IReadOnlyCollection<int> positions) => _batch.ToReceipt(positions) with { Order = _placement.ToProof() };

    /// <inheritdoc cref="CertifiedBatch.ToReceiptWithNeighbours"/>
    public Receipt ToReceiptWithNeighbours(params IReadOnlyCollection<int> positions) =>
        _batch.ToReceiptWithNeighbours(positions) with { Order = _placement.ToProof() };
}

/// <summary>Follows a topic's order, and tells a publisher its positions. It is thread-safe, and reads no messages.</summary>
public sealed class OrderWatch : IAsyncDisposable
{
    private const int RunsMax = 65_536;

    private readonly BftClient _client;
    private readonly CancellationTokenSource _ending;
    private readonly CutReader _reader;
    private readonly Task _running;
    private readonly Lock _gate = new();
    private readonly Signal _changed = new();
    private readonly LinkedList<VotedCut> _recent = []; // bound: RunsMax
    private CharterChain _chain;
    private ulong _purgedUpTo;
    private long _runs;

    private OrderWatch(BftClient client, CutReader reader, CancellationTokenSource ending)
    {
        _client = client;
        _reader = reader;
        _ending = ending;
        _chain = reader.Cuts.Chain;
        _running = Task.Run(FollowAsync);
    }

    /// <summary>Waits for the position of a batch that was published after the watch began.</summary>
    /// <remarks>The watch remembers the last few thousand cuts. Without a quorum of orderers, the call waits until you cancel it.</remarks>
    /// <exception cref="SubscriptionException">The batch was purged or ordered too long ago, or the order cannot be read.</exception>
    public async Task<OrderedBatch> WaitAsync(CertifiedBatch batch, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        Topic topic = _chain.Genesis.Topic;
        if (batch.Header.Topic != topic)
        {
            throw new ArgumentException("The batch belongs to another topic.", nameof(batch));
        }

        using StallWatch stall = new(_client, topic);
        for (long searched = 0; ;)
        {
            Task changed = _changed.Next;
            if (Find(batch, ref searched) is { } placement)
            {
                stall.OnProgress();
                return new OrderedBatch(batch, placement);
            }

            Task woken = Task.WhenAny(changed, _running).WaitAsync(TimeSpan.FromMilliseconds(OrderedReader.IdleMs), _client.Time, cancellationToken);
            await woken.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            if (_running.IsCompleted)
            {
                await _running.ConfigureAwait(false);
            }

            await stall.CheckAsync(isWaiting: !woken.IsCompletedSuccessfully, lacksCut: false, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Waits for the position of a message that was published after the watch began.</summary>
    /// <inheritdoc cref="WaitAsync(CertifiedBatch, CancellationToken)"/>
    public async Task<OrderPosition> WaitAsync(PublishedMessage message, CancellationToken cancellationToken = default) =>
        (await WaitAsync(message.Batch, cancellationToken).ConfigureAwait(false)).PositionOf(message.Position);

    /// <summary>Ends the watch, and cancels the calls that wait.</summary>
    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _reader.DisposeAsync().ConfigureAwait(false);
    }

    internal static async Task<OrderWatch> OpenAsync(BftClient client, Topic topic, CancellationToken cancellationToken)
    {
        OrderGenesis order = await OrderHost.AwaitAsync(client, topic, cancellationToken).ConfigureAwait(false);
        CancellationTokenSource ending = new();
        OrderHost host = new(client, order, SubscriptionOptions.Default, ending.Token);
        CutReader reader = new(host, host.Chain);
        using CancellationTokenRegistration whileOpening = cancellationToken.Register(ending.Cancel);
        await reader.OpenAsync(null).ConfigureAwait(false);
        return new OrderWatch(client, reader, ending);
    }

    private async Task FollowAsync()
    {
        while (true)
        {
            VotedCut? cut = await _reader.NextAsync(OrderedReader.IdleMs).ConfigureAwait(false);
            lock (_gate)
            {
                _chain = _reader.Cuts.Chain;
                if (cut is null)
                {
                    _purgedUpTo = _reader.Next < _reader.Cuts.End ? _purgedUpTo : _reader.Cuts.Top?.Cut.PurgedUpTo ?? 0;
                    continue;
                }

                _purgedUpTo = cut.Cut.PurgedUpTo;
                _recent.AddLast(cut);
                for (_runs += CutReader.CostOf(cut); _runs > RunsMax; _recent.RemoveFirst())
                {
                    _runs -= CutReader.CostOf(_recent.First!.Value);
                }
            }

            _changed.Set();
        }
    }

    /// <summary>Searches the cuts above a height, from the newest one down.</summary>
    private Placement? Find(CertifiedBatch batch, ref long searched)
    {
        Slot slot = new(batch.Header.Id, batch.Sequence);
        lock (_gate)
        {
            bool isPassed = SlotRun.IsPurged(batch.Header, _purgedUpTo);
            for (LinkedListNode<VotedCut>? node = _recent.Last; node?.Value.Cut.Height > searched; node = node.Previous)
            {
                if (node.Value.Cut.PositionOf(slot) is { } position)
                {
                    return new Placement(_chain, node.Value, position);
                }

                isPassed |= node.Value.Cut.Runs.Any(run => run.Stream.Id == slot.Stream && run.First > slot.Sequence);
            }

            searched = _recent.Last?.Value.Cut.Height ?? 0;
            return isPassed
                ? throw new OrderException(batch.Header.Topic, "the batch was purged, or got its position before the cuts that this watch remembers.")
                : null;
        }
    }
}
