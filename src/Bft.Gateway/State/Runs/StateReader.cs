using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Reads the records that the gateway's key has written to its own topic, by rule R11.</summary>
/// <remarks>Its methods throw <see cref="FormatException"/> if a newer release has written a record.</remarks>
internal sealed class StateReader(BftClient client, Topic topic)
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

    public Task<Cursor> FindEndAsync(CancellationToken cancellationToken) => client.GetQuorumHeadAsync(topic, cancellationToken);

    /// <summary>Reads up to an end, or for ever without one.</summary>
    public IAsyncEnumerable<TopicEvent> ReadAsync(Cursor start, Cursor? end, CancellationToken cancellationToken) => client.FollowAsync(
        topic,
        new() { StartAt = start, Until = end, KnownEnd = end, QueueBytesMax = 4 << 20, RequireQuorum = true, IgnoreOrder = true },
        cancellationToken);

    /// <summary>Another key's records must not set the state.</summary>
    public List<StateRecord> RecordsOf(DeliveredBatch batch) => !client.IsOwn(batch.Header.Publisher) ? [] :
    [
        .. Enumerable.Range(0, batch.Count).Select(index => batch[index].Message).Where(message => message.Subject == Subject)
            .Select(message => StateRecord.TryParse(message.Payload)).OfType<StateRecord>(),
    ];

    /// <summary>Returns the state. It reads most of that at once, and the rest when the older runs can add nothing more.</summary>
    /// <exception cref="FormatException">The state is deleted, lost or another key's.</exception>
    public async Task<StateHistory> LoadAsync(Task olderRunsOver, CancellationToken cancellationToken)
    {
        Reading reading = await ReadBackAsync(cancellationToken);
        await olderRunsOver.WaitAsync(cancellationToken);
        Cursor end = await FindEndAsync(cancellationToken);
        if (!await TryReadOnAsync(reading, end, cancellationToken) || !reading.IsUsable)
        {
            reading = await ReadBackAsync(cancellationToken);
        }

        if (reading is { HasForeign: true, History.Writer: null })
        {
            throw new FormatException("Another key has written it, so start the gateway with that key.");
        }

        return reading.IsUsable ? reading.History : throw new FormatException("Its last snapshot is deleted or lost.");
    }

    /// <summary>Returns false if records have been deleted meanwhile.</summary>
    private async Task<bool> TryReadOnAsync(Reading reading, Cursor end, CancellationToken cancellationToken)
    {
        if (reading.End.Covers(end))
        {
            return true;
        }

        await foreach (TopicEvent next in ReadAsync(reading.End, end, cancellationToken))
        {
            if (next.Gaps.Count > 0 || next.Purge?.Streams.Count > 0)
            {
                return false;
            }

            if (next.Batch is { } batch)
            {
                RecordsOf(batch).ForEach(reading.History.Add);
            }
        }

        return true;
    }

    /// <summary>Reads ever further back from the topic's end until it has the newest snapshot, so that a start reads little.</summary>
    /// <remarks>The newest run's stream comes first, because its snapshot makes those in all older streams needless.</remarks>
    private async Task<Reading> ReadBackAsync(CancellationToken cancellationToken)
    {
        Reading reading = new(await FindEndAsync(cancellationToken));
        HashSet<StreamId> unfinished = [.. reading.End.Positions.Keys];
        Dictionary<StreamId, ulong> depths = []; // bound: the topic's streams
        Dictionary<StreamId, StateRecord> firsts = []; // the earliest record with values that was read; bound: the same
        while (unfinished.Count > 0)
        {
            RunId[] runs = [.. unfinished.Where(firsts.ContainsKey).Select(stream => firsts[stream].Run)];
            RunId newest = runs.Aggregate(default(RunId), (left, right) => left > right ? left : right);
            HashSet<StreamId> chosen = [.. unfinished.Where(stream => !(firsts.GetValueOrDefault(stream)?.Run < newest))];
            foreach (StreamId stream in chosen)
            {
                depths[stream] = Math.Max(1, depths.GetValueOrDefault(stream) * DepthFactor);
                firsts.Remove(stream);
            }

            Cursor start = Before(reading.End, stream => chosen.Contains(stream) ? depths[stream] : 0);
            await foreach (TopicEvent next in ReadAsync(start, reading.End, cancellationToken))
            {
                reading.HasGap |= next.Gaps.Count > 0;
                unfinished.ExceptWith(next.Gaps.Select(gap => gap.Stream));
                if (next.Batch is { } foreign && !client.IsOwn(foreign.Header.Publisher))
                {
                    unfinished.Remove(foreign.Header.Id);
                    reading.HasForeign |= foreign.Count > 0 && foreign[0].Message.Subject == Subject;
                }
                else if (next.Batch is { } batch)
                {
                    foreach (StateRecord record in RecordsOf(batch).Where(record => record.HasValues))
                    {
                        firsts.TryAdd(batch.Header.Id, record);
                        reading.History.Add(record);
                    }
                }
            }

            unfinished.RemoveWhere(stream => (chosen.Contains(stream) && start.PositionOf(stream).Next.Value == 0)
                || (firsts.TryGetValue(stream, out StateRecord? first) && reading.History.BeginsAfter(first)));
        }

        return reading;
    }

    private sealed record Reading(Cursor End)
    {
        public StateHistory History { get; } = new();

        public bool HasGap { get; set; }

        /// <summary>Whether there are records of another key, which cluster.yaml may have listed under this name.</summary>
        public bool HasForeign { get; set; }

        public bool IsUsable => History.IsComplete || (History.Writer is null && !HasGap);
    }
}
