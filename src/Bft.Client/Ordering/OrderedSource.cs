using System.Threading.Channels;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Runs an <see cref="OrderedReader"/> and queues what it delivers. It says why when the order is stalled.</summary>
internal sealed class OrderedSource(CursorStore? cursor, CancellationTokenSource ending) : IDeliverySource
{
    private readonly Channel<DeliveryInOrder> _deliveries = Channel.CreateBounded<DeliveryInOrder>(4);
    private Task _running = Task.CompletedTask;
    private long _waitingBytes;

    public ChannelReader<DeliveryInOrder> Deliveries => _deliveries.Reader;

    public required Cursor Start { get; init; }

    public Cursor? End { get; init; }

    public IReadOnlyList<UnconfirmedTip> UnconfirmedTips { get; init; } = [];

    public bool HasReachedEnd { get; private set; }

    public long WaitingBytes => Volatile.Read(ref _waitingBytes);

    /// <summary>Returns the cursor that stands before a position.</summary>
    public static Cursor CursorAt(OrderGenesis order, OrderPosition position)
    {
        Cursor cursor = new(order.Topic);
        cursor.Set(new StreamId(order.Id), new CursorPosition(new Sequence((ulong)position.Batch), MessagesTaken: position.Index));
        return cursor;
    }

    public static async Task<IDeliverySource> OpenAsync(
        BftClient client, Topic topic, SubscriptionOptions options, CursorFile? cursor, CancellationToken cancellationToken)
    {
        OrderGenesis order = await OrderHost.FindAsync(client, topic, cancellationToken).ConfigureAwait(false);
        OrderPosition? position = cursor is { Store.IsNew: false } ? PositionOf(cursor.Store.Cursor, order, options.CursorName!)
            : options.From == StartFrom.Latest ? null
            : options.StartAtPosition ?? default;
        CancellationTokenSource ending = new();
        OrderHost host = new(client, order, options, ending.Token);
        OrderedReader reader = new(host, new CutReader(host, host.Chain), 2 * options.QueueBytesMax) { EndsAtHead = options.UntilEnd };
        try
        {
            using CancellationTokenRegistration whileOpening = cancellationToken.Register(ending.Cancel);
            await reader.OpenAsync(position?.Batch).ConfigureAwait(false);
            Cursor start = CursorAt(order, position ?? new OrderPosition(reader.Position));
            if (cursor is { Store.IsNew: true })
            {
                await cursor.BeginAsync(start, isOrdered: true).ConfigureAwait(false);
            }

            OrderedSource source = new(cursor?.Store, ending)
            {
                Start = start,
                End = options.UntilEnd ? reader.Head.Positions : null,
                UnconfirmedTips = options.UntilEnd ? reader.Head.Unconfirmed : [],
            };
            source._running = Task.Run(() => source.RunAsync(reader, new StallWatch(client, topic)), CancellationToken.None);
            return source;
        }
        catch
        {
            await reader.DisposeAsync().ConfigureAwait(false);
            ending.Dispose();
            throw;
        }
    }

    public void OnTaken(long bytes) => Interlocked.Add(ref _waitingBytes, -bytes);

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        ending.Dispose();
    }

    private static OrderPosition PositionOf(Cursor saved, OrderGenesis order, string name)
    {
        StreamId own = new(order.Id);
        return saved.Positions.All(at => at.Key == own || at.Value == default)
            ? new OrderPosition((long)saved.PositionOf(own).Next.Value, saved.PositionOf(own).MessagesTaken)
            : throw new OrderException(order.Topic, $"the cursor '{name}' belongs to an earlier order of it. Reset the cursor, or delete it.");
    }

    private async Task RunAsync(OrderedReader reader, StallWatch stall)
    {
        Exception? failure = null;
        try
        {
            while (await reader.NextAsync().ConfigureAwait(false) is var (item, placement))
            {
                await stall.CheckAsync(item is null && reader.HasUnordered, item is null && reader.LacksCut, ending.Token).ConfigureAwait(false);
                if (DeliveryOf(item, placement) is { } delivery)
                {
                    await _deliveries.Writer.WriteAsync(delivery, ending.Token).ConfigureAwait(false);
                }
            }

            HasReachedEnd = true;
        }
        catch (Exception error) when (error is OperationCanceledException or ObjectDisposedException)
        {
            // The subscription or its client was disposed.
        }
        catch (Exception error)
        {
            failure = error;
        }

        _deliveries.Writer.TryComplete(failure);
        await reader.DisposeAsync().ConfigureAwait(false);
    }

    private DeliveryInOrder? DeliveryOf(FeedItem? item, Placement? placement)
    {
        if (placement is { CursorSlot: var slot })
        {
            Interlocked.Add(ref _waitingBytes, item!.Bytes);
            return new DeliveryInOrder(item.Batch!.Value, cursor?.MayBeRepeat(slot.Stream, slot.Sequence) == true) { Placement = placement };
        }

        return item switch
        {
            { Gap: { } gap } => new DeliveryInOrder { Gap = new QueuedGap(gap) },
            { Purge: { } purge } => new DeliveryInOrder { Purge = purge },
            _ => null,
        };
    }
}
