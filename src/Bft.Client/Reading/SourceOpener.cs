using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Chooses how a <see cref="TopicReader"/> reads: straight from the witnesses, or through the topic's order.</summary>
internal sealed class SourceOpener(BftClient client, Topic topic, SubscriptionOptions options, CursorFile? cursor)
{
    private ReadPlan? _plan;
    private ClusterFile? _checked;

    /// <summary>Whether the reader's place is a position in the order, so that it cannot read without that.</summary>
    public bool DemandsOrder { get; } = options.DemandsOrder || cursor is { Store.IsOrdered: true };

    /// <summary>Whether the reader follows the order while the topic has one.</summary>
    public bool FollowsOrder => !DemandsOrder && !options.IgnoreOrder;

    /// <summary>The id of the order that the last source follows.</summary>
    public Digest? Order { get; private set; }

    /// <summary>Whether the topic has got an order or has lost it since the last source was opened.</summary>
    public bool HasOrderChanged
    {
        get
        {
            ClusterFile cluster = client.Cluster;
            bool hasChanged = FollowsOrder && cluster != _checked && cluster.OrderOf(topic) != Order;
            _checked = cluster;
            return hasChanged;
        }
    }

    private CursorStore? Saved => cursor is { Store.IsNew: false } ? cursor.Store : null;

    private bool StartsInHistory => Saved is null && (options.Tail is not null || options.Since is not null);

    public async Task<IDeliverySource> OpenAsync(CancellationToken cancellationToken)
    {
        if (DemandsOrder && options.IgnoreOrder)
        {
            throw new OrderException(
                topic, $"the cursor '{options.CursorName}' has a position in the order, so it cannot read without that. Choose another name.");
        }

        OrderGenesis? demanded = DemandsOrder ? await AwaitOrderAsync(cancellationToken).ConfigureAwait(false) : null;
        if (cursor is { Store.IsNew: true })
        {
            await client.Cursors.AcceptEarlierGapsAsync(cursor.Store, topic, options, cancellationToken).ConfigureAwait(false);
        }

        if (demanded is not null)
        {
            Order = demanded.Id;
            _plan = await PlanPositionAsync(demanded, cancellationToken).ConfigureAwait(false);
            return await OrderedSource.OpenAsync(client, demanded, _plan, cursor, cancellationToken).ConfigureAwait(false);
        }

        _plan = await client.History.ResolveAsync(topic, options, Saved, cancellationToken).ConfigureAwait(false);
        if (StartsInHistory && FollowsOrder)
        {
            // The witnesses that have answered the search can also say whether the saved directory is out of date.
            await client.Directory.CheckAsync(cluster => cluster.OrderOf(topic) is not null, cancellationToken).ConfigureAwait(false);
        }

        if (ChooseOrder() is not { } order)
        {
            return await WitnessSource.OpenAsync(client, _plan, cursor, cancellationToken).ConfigureAwait(false);
        }

        _plan = await PlanStreamsAsync(order, _plan, cancellationToken).ConfigureAwait(false);
        if (cursor is { Store.IsNew: true })
        {
            await cursor.BeginAsync(_plan.Options.StartAt ?? new Cursor(topic)).ConfigureAwait(false);
        }

        return OrderedSource.Follow(client, order, _plan, cursor?.Store);
    }

    /// <summary>O13: returns a source that goes on where the last one has stopped, by what the directory says now.</summary>
    public IDeliverySource Resume(Cursor read)
    {
        SubscriptionOptions resumed = _plan!.Options with { From = StartFrom.Earliest, StartAt = read.Copy(), IsResumed = true };
        ReadPlan plan = _plan with { Options = resumed };
        if (ChooseOrder() is { } order)
        {
            return OrderedSource.Follow(client, order, plan, cursor?.Store);
        }

        WitnessSource source = new(client.Committees.Current, client.Committees, plan, cursor?.Store, client.NotifierFor(topic));
        source.Run();
        return source;
    }

    private async Task<OrderGenesis> AwaitOrderAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await OrderHost.AwaitAsync(client, topic, cancellationToken).ConfigureAwait(false);
        }
        catch (OrderException) when (Saved is { } saved && client.Orders.IsOfEndedOrder(saved.Cursor))
        {
            throw OrderException.OfEndedOrder(topic);
        }
    }

    private OrderGenesis? ChooseOrder()
    {
        ClusterFile cluster = client.Cluster;
        Order = FollowsOrder ? cluster.OrderOf(topic) : null;
        return Order is null ? null : OrderHost.GenesisOf(cluster, topic);
    }

    private async Task<ReadPlan> PlanPositionAsync(OrderGenesis order, CancellationToken cancellationToken)
    {
        SubscriptionOptions chosen = options;
        if (options.StartAt is not null || options.Until is not null || options.KnownEnd is not null)
        {
            throw new OrderException(topic, $"the cursor '{options.CursorName}' has a position in the order, so StartAt, Until and KnownEnd do not apply.");
        }

        if (StartsInHistory)
        {
            ReadPlan plain = await client.History.ResolveAsync(topic, options with { UntilEnd = false }, saved: null, cancellationToken)
                .ConfigureAwait(false);
            OrderedStart start = await OrderedStart.FindAsync(client, order, plain.Options.StartAt!, options, cancellationToken).ConfigureAwait(false);
            chosen = options with { StartAtPosition = start.Position, AllowGaps = plain.Options.AllowGaps };
        }

        return new ReadPlan(topic, chosen) { IsUntilEnd = options.UntilEnd };
    }

    private async Task<ReadPlan> PlanStreamsAsync(OrderGenesis order, ReadPlan plan, CancellationToken cancellationToken)
    {
        if (StartsInHistory)
        {
            OrderedStart start = await OrderedStart.FindAsync(client, order, plan.Options.StartAt!, options, cancellationToken).ConfigureAwait(false);
            plan = plan with { Options = plan.Options with { StartAt = start.Streams } };

            // Messages that have come since the counting would make more than were asked for.
            return plan.IsUntilEnd && start.End is { } end ? plan with { Options = plan.Options with { Until = end }, IsUntilEnd = false } : plan;
        }

        if (Saved is null && plan.Options.From == StartFrom.Latest)
        {
            Cursor now = await client.UntilAnsweredAsync(token => client.GetHeadAsync(topic, token), cancellationToken).ConfigureAwait(false);
            return plan with { Options = plan.Options with { From = StartFrom.Earliest, StartAt = now } };
        }

        return plan;
    }
}
