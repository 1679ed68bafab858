using System.Threading.Channels;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Feeds a subscription from an <see cref="OrderedReader"/>, and says why when the order is stalled.</summary>
internal sealed class OrderedLoop : IDeliverySource
{
    private readonly Channel<DeliveryInOrder> _deliveries = Channel.CreateBounded<DeliveryInOrder>(4);
    private readonly BftClient _client;
    private readonly SubscriptionOptions _options;
    private readonly CursorStore? _cursor;
    private long _waitingBytes;

    private OrderedLoop(BftClient client, SubscriptionOptions options, CursorStore? cursor)
    {
        _client = client;
        _options = options;
        _cursor = cursor;
        Filter = options.ToFilter();
    }

    public ChannelReader<DeliveryInOrder> Deliveries => _deliveries.Reader;

    public bool IsFollowed => _options.IsFollowed;

    public bool HasReachedEnd { get; private set; }

    public SubjectFilter? Filter { get; }

    public long WaitingBytes => Volatile.Read(ref _waitingBytes);

    /// <summary>Returns the cursor that stands before a position.</summary>
    public static Cursor CursorAt(OrderGenesis order, OrderPosition position)
    {
        Cursor cursor = new(order.Topic);
        cursor.Set(new StreamId(order.Id), new CursorPosition(new Sequence((ulong)position.Batch), MessagesTaken: position.Index));
        return cursor;
    }

    public static async Task<Subscription> SubscribeAsync(
        BftClient client, Topic topic, SubscriptionOptions options, CursorFile? cursor, Action<Subscription> onDisposed,
        CancellationToken cancellationToken)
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

            OrderedLoop loop = new(client, options, cursor?.Store);
            Task running = Task.Run(() => loop.RunAsync(host, reader, ending.Token), CancellationToken.None);
            return new Subscription(topic, client.Cluster.Limits, loop, cursor, start, ending, running, onDisposed)
            {
                End = options.UntilEnd ? reader.Head.Positions : null,
                Directory = client.Committees.Directory,
                OnPurged = SubscriptionFactory.PurgeHandlerOf(options, client.Notify),
                UnconfirmedTips = options.UntilEnd ? reader.Head.Unconfirmed : [],
            };
        }
        catch
        {
            await reader.DisposeAsync().ConfigureAwait(false);
            ending.Dispose();
            throw;
        }
    }

    public void OnTaken(long bytes) => Interlocked.Add(ref _waitingBytes, -bytes);

    private static OrderPosition PositionOf(Cursor saved, OrderGenesis order, string name)
    {
        StreamId own = new(order.Id);
        return saved.Positions.All(at => at.Key == own || at.Value == default)
            ? new OrderPosition((long)saved.PositionOf(own).Next.Value, saved.PositionOf(own).MessagesTaken)
            : throw new OrderException(order.Topic, $"the cursor '{name}' belongs to an earlier order of it. Reset the cursor, or delete it.");
    }

    private async Task RunAsync(OrderHost host, OrderedReader reader, CancellationToken ending)
    {
        Exception? failure = null;
        StallWatch stall = new(_client, host.Chain.Genesis.Topic);
        try
        {
            while (await reader.NextAsync().ConfigureAwait(false) is var (item, placement))
            {
                await stall.CheckAsync(item is null && reader.HasUnordered, item is null && reader.LacksCut, ending).ConfigureAwait(false);
                if (DeliveryOf(item, placement) is { } delivery)
                {
                    await _deliveries.Writer.WriteAsync(delivery, ending).ConfigureAwait(false);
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
            return new DeliveryInOrder(item.Batch!.Value, _cursor?.MayBeRepeat(slot.Stream, slot.Sequence) == true) { Placement = placement };
        }

        if (item?.Gap is not { } gap)
        {
            return item is null ? null : new DeliveryInOrder(default!, false, item.Purge);
        }

        _client.Notify(gap);
        _options.OnSkipped?.Invoke(gap);
        return IsFollowed ? new DeliveryInOrder(default!, false, Gap: new QueuedGap(gap)) : null;
    }
}
