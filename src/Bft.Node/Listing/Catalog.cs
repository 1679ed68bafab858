using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Answers queries about topics and streams from the store (R9). Thread-safe.</summary>
internal sealed class Catalog(BatchStore store, StorageClock clock)
{
    /// <summary>A batch can be newer than its stored time by the clock's step and tolerance, and by a few ticks of the core.</summary>
    private const long SlackMs = WitnessJournal.ClockStep + StorageClock.ToleranceMs + 100;

    private readonly MessageCounts _counts = new();

    /// <summary>One query reads statements for at most this many ticks of the system's clock. Later queries continue the count.</summary>
    public long CountingTime { get; init; } = TimeProvider.System.TimestampFrequency / 2;

    /// <summary>Returns the frames of the answer, each made when it is needed.</summary>
    public IEnumerable<ListingFrame> Answer(QueryFrame query, Predicate<Topic> mayRead)
    {
        long deadline = TimeProvider.System.GetTimestamp() + CountingTime;
        if (query.Topic is not { } topic)
        {
            return Page(query, mayRead, deadline);
        }

        IEnumerable<StreamFigures> streams = query switch
        {
            { SinceMs: { } since } => StreamsOf(topic).Select(log => Since(log, since)),
            { LastRanges: { } ranges } => Last([.. StreamsOf(topic)], ranges),
            { IsForAges: true } => AgesOf(topic, query.Cursors),
            _ => FromCursors(topic, query, deadline),
        };
        return streams.Chunk(FrameLimits.ListingEntriesMax)
            .Select(part => new ListingFrame([], part, IsLast: false))
            .Append(new ListingFrame([], [], IsLast: true));
    }

    /// <summary>H1: returns an age in seconds that all bodies below these floors have reached, as retention counts it (S2).</summary>
    public uint DeletedSecondsOf(IEnumerable<HeadEntry> entries)
    {
        long latestMs = 0;
        foreach (HeadEntry entry in entries.Where(entry => !entry.Floor.IsFirst))
        {
            if (!store.TryFind(entry.Id, out StreamLog? log))
            {
                // A purge has come since the list was copied.
                return 0;
            }

            StoredHistory history = new(log);
            latestMs = Math.Max(latestMs, history.StoredAt(history.RangeOf(entry.Floor.Preceding)) + WitnessJournal.ClockStep);
        }

        return uint.CreateSaturating((clock.SteadyMs - latestMs) / 1000);
    }

    /// <summary>Walks back through the ranges of all streams, from the one that was stored last.</summary>
    private static StreamFigures[] Last(StreamLog[] logs, int ranges)
    {
        StoredHistory[] histories = [.. logs.Select(log => new StoredHistory(log))];
        StreamFigures[] figures = [.. logs.Zip(histories, (log, history) => Empty(log, history) with { FirstAge = ranges, LastAge = ranges })];
        PriorityQueue<(int Stream, long Range), (long, uint, uint)> newest = new(
            histories.Select((history, stream) => ((stream, history.Count - 1), history.OrderOf(history.Count - 1))),
            Comparer<(long, uint, uint)>.Create((left, right) => right.CompareTo(left)));
        for (int age = 0; age < ranges && newest.TryDequeue(out (int Stream, long Range) next, out _); age++)
        {
            (StoredHistory history, StreamFigures before) = (histories[next.Stream], figures[next.Stream]);
            Sequence start = Max(history.StartOf(next.Range), Min(logs[next.Stream].Floor, history.End));
            figures[next.Stream] = before with { Start = start, FirstAge = age, LastAge = Math.Min(age, before.LastAge) };
            if (next.Range > 0 && start > logs[next.Stream].Floor)
            {
                newest.Enqueue((next.Stream, next.Range - 1), history.OrderOf(next.Range - 1));
            }
        }

        return figures;
    }

    private static StreamFigures Empty(StreamLog log, StoredHistory history) =>
        new(log.Header.Id, log.Header.Publisher, history.End, history.End, 0, 0, 0, IsEstimate: false);

    private static Dictionary<StreamId, Sequence> StartsOf(IReadOnlyList<Slot> cursors) =>
        cursors.DistinctBy(cursor => cursor.Stream).ToDictionary(cursor => cursor.Stream, cursor => cursor.Sequence);

    private static Sequence Max(Sequence left, Sequence right) => left > right ? left : right;

    private static Sequence Min(Sequence left, Sequence right) => left < right ? left : right;

    private IEnumerable<StreamLog> StreamsOf(Topic topic) =>
        store.StoredIn(topic);

    private IEnumerable<ListingFrame> Page(QueryFrame query, Predicate<Topic> mayRead, long deadline)
    {
        Topic[] topics =
        [
            .. store.TopicNames
                .Where(topic => topic.Name.StartsWith(query.Prefix, StringComparison.Ordinal)
                    && string.CompareOrdinal(topic.Name, query.After) > 0)
                .Where(topic => topic != ClusterDirectory.Topic || query.Prefix.Length > 0)
                .Where(topic => query.SinceMs is not { } sinceMs || StreamsOf(topic).Any(log => HasBatchSince(log, sinceMs)))
                .Order()
                .Where(topic => mayRead(topic))
                .Take(query.Limit + 1),
        ];
        return topics.Take(query.Limit).Select(topic => FiguresOf(topic, deadline)).Chunk(FrameLimits.ListingTopicsMax)
            .Select(part => new ListingFrame(part, [], IsLast: false))
            .Append(new ListingFrame([], [], IsLast: true, HasMoreTopics: topics.Length > query.Limit));
    }

    private TopicFigures FiguresOf(Topic topic, long deadline)
    {
        HashSet<PublicKey> publishers = []; // bound: the topic's streams
        (long streams, long messages, long bytes, long newest, bool isEstimate) = (0, 0, 0, 0, false);
        foreach (StreamLog log in StreamsOf(topic))
        {
            StoredHistory history = new(log);
            (long Messages, bool IsEstimate) count = _counts.Count(log, log.Floor, history.End, deadline);
            publishers.Add(log.Header.Publisher);
            (streams, messages, bytes) = (streams + 1, messages + count.Messages, bytes + history.BodyBytes);
            (newest, isEstimate) = (Math.Max(newest, history.StoredAt(history.Count - 1)), isEstimate || count.IsEstimate);
        }

        return new TopicFigures(topic, publishers.Count, streams, messages, Math.Max(0, bytes), clock.AgeOf(newest), isEstimate);
    }

    private StreamFigures Since(StreamLog log, long sinceMs)
    {
        StoredHistory history = new(log);
        long first = history.FirstStored(storedAt => IsWithin(storedAt, sinceMs));
        return Aged(log, history, history.StartOf(first));
    }

    private bool HasBatchSince(StreamLog log, long sinceMs)
    {
        StoredHistory history = new(log);
        return IsWithin(history.StoredAt(history.Count - 1), sinceMs);
    }

    private bool IsWithin(long storedAt, long sinceMs) => clock.LeastAgeOf(storedAt) - SlackMs <= sinceMs;

    private IEnumerable<StreamFigures> AgesOf(Topic topic, IReadOnlyList<Slot> slots)
    {
        Dictionary<StreamId, Sequence> starts = StartsOf(slots);
        foreach (StreamLog log in StreamsOf(topic).Where(log => starts.ContainsKey(log.Header.Id)))
        {
            StoredHistory history = new(log);
            yield return Aged(log, history, Min(starts[log.Header.Id], history.End));
        }
    }

    private IEnumerable<StreamFigures> FromCursors(Topic topic, QueryFrame query, long deadline)
    {
        Dictionary<StreamId, Sequence> starts = StartsOf(query.Cursors);
        foreach (StreamLog log in StreamsOf(topic))
        {
            StoredHistory history = new(log);
            Sequence done = query.Consumer is null ? default : log.DoneBy(query.Consumer).End;
            Sequence start = Min(log.NextBody(starts.GetValueOrDefault(log.Header.Id, done)), history.End);
            long bytes = query.Consumer is null ? 0 : log.BodyBytesFrom(start);
            (long messages, bool isEstimate) = _counts.Count(log, start, history.End, deadline);
            yield return Aged(log, history, start) with { Messages = messages, Bytes = bytes, IsEstimate = isEstimate };
        }
    }

    private StreamFigures Aged(StreamLog log, StoredHistory history, Sequence start) => Empty(log, history) with
    {
        Start = start,
        FirstAge = clock.AgeOf(history.StoredAt(history.RangeOf(start))),
        LastAge = clock.AgeOf(history.StoredAt(history.Count - 1)),
    };
}
