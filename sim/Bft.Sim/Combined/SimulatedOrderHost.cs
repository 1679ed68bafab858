using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Sim;

/// <summary>Gives an order's reader or orderer the subscriptions of a simulated client, as <see cref="OrderHost"/> does.</summary>
internal sealed class SimulatedOrderHost(SimulatedCluster cluster, ReadingClient client, Topic ordered, IReadOnlyList<string>? subjects = null)
    : IOrderHost
{
    public long NowMs => client.SteadyMs;

    public ulong ClosedUpTo { get; } = Math.Max(1, client.Known.EraStart) - 1;

    public async Task<TopicEnd> GetHeadAsync(Topic topic)
    {
        TopicEnd end = await new HistoryQueries(client).FindEndAsync(topic, SubscriptionOptions.Default, CancellationToken.None).ConfigureAwait(false);
        if (ClosedUpTo == 0 || topic != ordered)
        {
            return end;
        }

        HeadRound round = await client.GetHeadsAsync(topic).ConfigureAwait(false);
        IEnumerable<StreamHeader> closed = round.Streams.Select(stream => stream.Header).Where(stream => SlotRun.IsPurged(stream, ClosedUpTo));
        return end with { Closed = closed.ToDictionary(stream => stream.Id, stream => stream.Incarnation.Counter) };
    }

    public Task<Cursor> GetFloorsAsync(Cursor from) => new HistoryQueries(client).FindFloorsAsync(from, CancellationToken.None);

    public Task<IOrderFeed> OpenAsync(Cursor start, Cursor? end) => Task.FromResult<IOrderFeed>(Open(start, end));

    public SimulatedFeed Open(Cursor start, Cursor? end) => client.Open(new SimulatedFeed(cluster, client, start.Topic, new SubscriptionOptions
    {
        StartAt = start.Copy(),
        KnownEnd = end?.Copy(),
        Subjects = start.Topic == ordered ? subjects : null,
        AllowGaps = true,
    }));
}
