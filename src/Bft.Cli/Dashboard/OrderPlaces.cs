using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Cli.Dashboard;

/// <summary>Looks up the positions of some batches in the verified cuts of a topic's order.</summary>
/// <remarks>
/// An ordered subscription would wait while the order is stalled. This reads only the cuts that are final already, backwards
/// from the order's end, and leaves the batches without a position that it has not found after a few seconds.
/// </remarks>
internal sealed class OrderPlaces
{
    private const int Growth = 4;
    private const long PollMs = 100;

    private static readonly TimeSpan SearchTimeMax = TimeSpan.FromSeconds(5);

    private readonly Dictionary<StreamId, List<Sequence>> _sought; // bound: the batches that a page shows
    private readonly Dictionary<Slot, long> _positions = []; // bound: the same
    private readonly Dictionary<StreamId, Sequence> _orderedEnds = []; // bound: their streams

    private OrderPlaces(IEnumerable<Slot> batches) =>
        _sought = batches.Distinct().GroupBy(slot => slot.Stream, slot => slot.Sequence).ToDictionary(own => own.Key, own => own.ToList());

    private bool IsSearching => _sought.Values.Any(slots => slots.Count > 0);

    public static async Task<OrderPlaces> FindAsync(BftClient client, Topic topic, IEnumerable<Slot> batches, CancellationToken cancellationToken)
    {
        OrderPlaces places = new(batches);
        using CancellationTokenSource limit = client.Time.StartTimeout(Timeout.InfiniteTimeSpan, cancellationToken);
        OrderHost host = new(client, OrderHost.GenesisOf(client.Cluster, topic), SubscriptionOptions.Default, limit.Token);
        try
        {
            long end = places.IsSearching ? await FindEndAsync(host) : 0;
            limit.CancelAfter(SearchTimeMax);
            for (long span = places._sought.Values.Sum(slots => slots.Count); end > 0 && places.IsSearching; span *= Growth)
            {
                long from = Math.Max(0, end - span);
                await places.ReadAsync(host, from, end);
                end = from;
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The time is over.
        }

        return places;
    }

    public long? PositionOf(Slot batch) => _positions.TryGetValue(batch, out long position) ? position : null;

    /// <summary>Sorts a batch without a position before all others if a later one of its stream has one, and otherwise after them.</summary>
    public long RankOf(Slot batch) => PositionOf(batch) ?? (batch.Sequence < _orderedEnds.GetValueOrDefault(batch.Stream) ? -1 : long.MaxValue);

    private static async Task<long> FindEndAsync(OrderHost host)
    {
        await using CutReader cuts = new(host, host.Chain);
        await cuts.OpenAsync(null);
        return cuts.Next;
    }

    private async Task ReadAsync(OrderHost host, long from, long end)
    {
        await using CutReader cuts = new(host, host.Chain);
        await cuts.OpenAsync(from);
        while (cuts.Next < Math.Min(end, cuts.Cuts.End))
        {
            foreach ((SlotRun run, long first) in (await cuts.NextAsync(PollMs))?.Cut.PlacedRuns() ?? [])
            {
                Note(run, first);
            }
        }

        // All later cuts are read, so a batch above its stream's last run has no position yet.
        foreach ((StreamId stream, Sequence ordered) in _orderedEnds)
        {
            _sought[stream].RemoveAll(slot => slot >= ordered);
        }
    }

    private void Note(SlotRun run, long first)
    {
        StreamId stream = run.Stream.Id;
        if (!_sought.TryGetValue(stream, out List<Sequence>? slots))
        {
            return;
        }

        if (run.End > _orderedEnds.GetValueOrDefault(stream))
        {
            _orderedEnds[stream] = run.End;
        }

        foreach (Sequence slot in slots.FindAll(slot => run.First <= slot && slot < run.End))
        {
            _positions[new Slot(stream, slot)] = first + (long)(slot.Value - run.First.Value);
            slots.Remove(slot);
        }
    }
}
