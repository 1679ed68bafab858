using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Reads the records that the gateway's key has written to its own topic.</summary>
internal sealed class StateReader(Hub hub, Topic topic)
{
    public const string Subject = "state";

    private const int DepthFactor = 16;

    /// <summary>Returns the place some batches before a topic's end.</summary>
    public static Cursor Before(Cursor end, Func<StreamId, ulong> depth)
    {
        Cursor start = new(end.Topic);
        foreach ((StreamId stream, CursorPosition position) in end.Positions)
        {
            start.Set(stream, new(new Sequence(position.Next.Value - Math.Min(position.Next.Value, depth(stream)))));
        }

        return start;
    }

    /// <param name="options">Where to read.</param>
    /// <param name="onBatch">Gets each batch with its records.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    /// <exception cref="FormatException">A newer release has written a record.</exception>
    public async Task ReadAsync(
        SubscriptionOptions options, Action<DeliveredBatch, List<StateRecord>> onBatch, CancellationToken cancellationToken)
    {
        await using Subscription subscription = await hub.Client.SubscribeAsync(
            topic, options with { KnownEnd = options.Until, QueueBytesMax = 4 << 20 }, cancellationToken);
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(cancellationToken))
        {
            // A cluster.yaml may let other keys publish here, and they must not set the state.
            onBatch(batch, hub.IsOwn(batch.Header.Publisher) ? RecordsOf(batch) : []);
        }
    }

    /// <summary>Reads back from the topic's end until it has the newest snapshot, so that a start reads little.</summary>
    /// <exception cref="FormatException">The state is damaged, or retention has deleted it.</exception>
    public async Task<Dictionary<string, byte[]>> LoadAsync(CancellationToken cancellationToken)
    {
        Cursor end = await hub.Client.GetHeadAsync(topic, cancellationToken);
        Dictionary<StreamId, ulong> depths = end.Positions.Keys.ToDictionary(stream => stream, _ => 1UL);
        while (true)
        {
            (StateHistory history, Cursor start, bool hasGap) = (new(), Before(end, stream => depths[stream]), false);
            Dictionary<StreamId, StateRecord> firsts = [];
            HashSet<StreamId> foreign = [];
            await ReadAsync(
                new() { StartAt = start, Until = end, OnSkipped = _ => hasGap = true },
                (batch, records) =>
                {
                    if (records is [var first, ..])
                    {
                        firsts.TryAdd(batch.Header.Id, first);
                    }
                    else if (!hub.IsOwn(batch.Header.Publisher))
                    {
                        foreign.Add(batch.Header.Id);
                    }

                    records.ForEach(history.Add);
                },
                cancellationToken);
            StreamId[] unread = [.. depths.Keys.Where(stream => start.PositionOf(stream).Next.Value > 0
                && !foreign.Contains(stream)
                    && !(firsts.TryGetValue(stream, out StateRecord? first) && history.BeginsAfter(first)))];
            if (unread.Length == 0)
            {
                return history.IsComplete || (history.Writer is null && !hasGap)
                    ? history.Restore()
                    : throw new FormatException("Retention has deleted its last snapshot.");
            }

            Array.ForEach(unread, stream => depths[stream] *= DepthFactor);
        }
    }

    private static List<StateRecord> RecordsOf(DeliveredBatch batch) =>
    [
        .. Enumerable.Range(0, batch.Count).Select(index => batch[index].Message).Where(message => message.Subject == Subject)
            .Select(message => StateRecord.TryParse(message.Payload)).OfType<StateRecord>(),
    ];
}
