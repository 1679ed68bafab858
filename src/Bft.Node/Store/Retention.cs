using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>A new lower end of a stream.</summary>
/// <param name="Log">Whose.</param>
/// <param name="Floor">The lowest slot whose body stays.</param>
/// <param name="First">The lowest slot whose statement stays.</param>
/// <param name="Bytes">What that gives back, about.</param>
internal readonly record struct Deletion(StreamLog Log, Sequence Floor, Sequence First, long Bytes);

/// <summary>S2: decides what is deleted, by bytes and age per topic; whole certified ranges, the oldest first.</summary>
/// <remarks>It costs what was stored and what is deleted, however many streams there are; only a topic's streams are put in order when it first keeps less than all: at the start, mostly.</remarks>
internal sealed class Retention(BatchStore store, Func<Topic, RetentionPolicy> policyOf)
{
    /// <summary>Topics that are looked at though nothing was stored there: in turn, for what is old by now and for policies that changed.</summary>
    public const int TopicsInTurn = 1024;

    /// <summary>The shared limits look at all streams of an organisation, so much traffic must not make that more frequent.</summary>
    private const int SharedPauseMs = 500;

    /// <summary>A floor that the peers or a shared limit have raised makes history older without a word, so no topic rests longer.</summary>
    private const int QuietMaxMs = 60_000;

    private object? _rules;
    private long _sharedDue;
    private int _turn;
    private uint _looks; // one a second, or a few

    /// <summary>The shortest age limit that stored data was still approaching at the last look. Null if there was none.</summary>
    public TimeSpan? ShortestRunningAge { get; private set; }

    public PendingDeletions Pending { get; } = new(store, policyOf);

    public bool Limits(Topic topic) => policyOf(topic)?.MayDelete != false;

    /// <summary>The journal is replayed: streams are put in order before anybody waits for the thread that does it.</summary>
    public void Start()
    {
        foreach (TopicStreams topic in store.Topics)
        {
            if (topic.Count > TopicStreams.FewMax && policyOf(topic.Topic) != RetentionPolicy.KeepAll)
            {
                topic.Order();
            }
        }
    }

    /// <param name="now">The steady clock that certificates were stored by: a jump of the host's clock deletes nothing.</param>
    /// <param name="replicatedEnd">The slot of a stream from which everything stays, because the peers may not have it yet.</param>
    /// <param name="rules">The same object as last time if no policy has changed since; null if that is not known.</param>
    /// <returns>To be planned before the next look.</returns>
    public List<Deletion> Decide(long now, Func<StreamId, Sequence> replicatedEnd, object? rules = null)
    {
        List<Deletion> deletions = [];
        _looks++;
        ShortestRunningAge = null;
        if (rules != _rules)
        {
            _rules = rules;
            foreach (TopicStreams topic in store.Topics)
            {
                topic.QuietUntil = long.MinValue;
            }
        }

        foreach (TopicStreams topic in store.TakeTouched())
        {
            Decide(topic, now, replicatedEnd, deletions);
            NoteAge(topic);
        }

        for (int i = Math.Min(TopicsInTurn, store.Topics.Count); i > 0; i--)
        {
            _turn = (_turn + 1) % store.Topics.Count;
            TopicStreams topic = store.Topics[_turn];
            if (rules is null || now > topic.QuietUntil)
            {
                Decide(topic, now, replicatedEnd, deletions);
            }

            NoteAge(topic);
        }

        return deletions;
    }

    /// <summary>D8: call it once the topics' own deletions are planned, so that no bytes count which those delete anyway.</summary>
    public List<Deletion> DecideShared(SharedRetention? shared, long now, Func<StreamId, Sequence> replicatedEnd)
    {
        if (shared is null || now < _sharedDue)
        {
            return [];
        }

        _sharedDue = now + SharedPauseMs;
        List<DeletionPlan> streams = shared(stream => stream.OldestAt is not null && !MustWaitForPeers(stream, replicatedEnd)
            && !policyOf(stream.Log.Header.Topic).IsNeeded(stream.Log, stream.BodiesEnd));
        streams.RemoveAll(stream => stream.Deletion.Bytes == 0);
        foreach (DeletionPlan stream in streams)
        {
            TopicStreams? topic = store.ListOf(stream.Log.Header.Topic);
            topic?.History?.Add(stream.Log, stream.HistoryAt);
            topic?.QuietUntil = long.MinValue;
        }

        return streams.ConvertAll(stream => stream.Deletion);
    }

    private void Decide(TopicStreams topic, long now, Func<StreamId, Sequence> replicatedEnd, List<Deletion> deletions)
    {
        // Twice in one look would delete twice: nothing is planned yet.
        if (topic.Look == _looks)
        {
            return;
        }

        topic.Look = _looks;
        RetentionPolicy? policy = policyOf(topic.Topic);
        if (policy is null || policy == RetentionPolicy.KeepAll)
        {
            topic.RunningAge = null;
            topic.QuietUntil = now + QuietMaxMs;
            return;
        }

        (long? bodiesAt, long? historyAt) = OldestOf(topic);
        topic.RunningAge = bodiesAt is not null ? policy.Age ?? policy.HistoryAge : historyAt is not null ? policy.HistoryAge : null;
        topic.QuietUntil = policy.Limits is not null || topic.BodyBytes > policy.Bytes
            ? long.MinValue
            : Math.Min(now + QuietMaxMs, Math.Min(EndOf(policy.Age, bodiesAt), EndOf(LateHistoryAge(policy), historyAt)));
        if (now <= topic.QuietUntil)
        {
            return;
        }

        topic.Order();
        OrderedDictionary<StreamId, DeletionPlan> streams = [];
        foreach (ByteLimit limit in policy.Limits ?? [new ByteLimit(policy.Bytes)])
        {
            DeleteBodies(topic, limit, policy, now, replicatedEnd, streams);
        }

        foreach (DeletionPlan stream in streams.Values)
        {
            topic.History!.Add(stream.Log, stream.HistoryAt);
        }

        while (topic.History!.Oldest is var (log, at) && IsOver(LateHistoryAge(policy), at, now))
        {
            DeletionPlan stream = PlanOf(log, streams);
            Sequence end = replicatedEnd(log.Header.Id);
            while (IsOver(policy.HistoryAge, stream.HistoryAt, now) && (stream.HistoryEnd <= end || stream.IsHistoryDamaged(store.Damages)))
            {
                stream.DeleteHistory();
            }

            // A stream that waits for the peers comes up again after a sixteenth of the age.
            bool isWaiting = IsOver(policy.HistoryAge, stream.HistoryAt, now);
            topic.History.MoveOldest(isWaiting ? now - (long)policy.HistoryAge!.Value.TotalMilliseconds : stream.HistoryAt);
        }

        topic.Settle();
        deletions.AddRange(streams.Values.Select(stream => stream.Deletion).Where(deletion => deletion.Bytes > 0));
    }

    /// <summary>Returns when the oldest bodies and the oldest history without bodies were stored, or earlier times.</summary>
    private static (long? Bodies, long? History) OldestOf(TopicStreams topic)
    {
        if (topic.Count > TopicStreams.FewMax)
        {
            topic.Order();
            return (topic.Bodies!.Oldest?.StoredAt, topic.History!.Oldest?.StoredAt);
        }

        DeletionPlan[] streams = [.. Enumerable.Range(0, (int)topic.Count).Select(place => new DeletionPlan(topic[place]))];
        return (streams.Min(stream => stream.OldestAt), streams.Min(stream => stream.HistoryAt));
    }

    /// <summary>Returns the last time at which something is not over an age yet.</summary>
    private static long EndOf(TimeSpan? age, long? storedAt) => (storedAt + (long?)age?.TotalMilliseconds) ?? long.MaxValue;

    private void NoteAge(TopicStreams topic)
    {
        if (topic.RunningAge is { } age && !(ShortestRunningAge <= age))
        {
            ShortestRunningAge = age;
        }
    }

    private void DeleteBodies(
        TopicStreams topic, ByteLimit limit, RetentionPolicy policy, long now, Func<StreamId, Sequence> replicatedEnd,
        OrderedDictionary<StreamId, DeletionPlan> streams)
    {
        TimeSpan? age = policy.Age;
        bool IsCounted(StreamLog log) => limit.Only?.Contains(log.Header.Publisher) != false;
        long bytes = limit.Only is null
            ? topic.BodyBytes
            : store.StoredIn(topic.Topic).Where(IsCounted).Sum(log => log.BodyBytes);
        bytes -= streams.Values.Where(plan => IsCounted(plan.Log)).Sum(plan => plan.Log.BodyBytes - plan.BodyBytes);
        List<DeletionPlan> waiting = [];
        while (topic.Bodies!.Oldest is var (log, at) && (bytes > limit.Bytes || IsOver(age, at, now)))
        {
            // It may stand where it was before a floor was accepted (S3), or a shared limit has shortened it.
            DeletionPlan stream = PlanOf(log, streams);
            if (stream.OldestAt != at)
            {
                topic.Bodies.MoveOldest(stream.OldestAt);
            }
            else if (limit.Bytes > 0 && IsCounted(log) && stream.OldestBytes == bytes && !IsOver(age, at, now))
            {
                break; // what came last stays, however much it is: else nobody would ever read it
            }
            else if ((!IsCounted(log) && !IsOver(age, at, now)) || MustWaitForPeers(stream, replicatedEnd))
            {
                // Its bytes leave the sum, so that no newer body of another stream is deleted in their place.
                bytes -= IsCounted(log) ? stream.BodyBytes : 0;
                waiting.Add(stream);
                topic.Bodies.MoveOldest(null);
            }
            else if (policy.IsNeeded(log, stream.BodiesEnd))
            {
                waiting.Add(stream);
                topic.Bodies.MoveOldest(null);
            }
            else
            {
                long freed = stream.DeleteRange();
                bytes -= IsCounted(log) ? freed : 0;
                topic.Bodies.MoveOldest(stream.OldestAt);
            }
        }

        waiting.ForEach(stream => topic.Bodies.Add(stream.Log, stream.OldestAt));
    }

    private bool MustWaitForPeers(DeletionPlan stream, Func<StreamId, Sequence> replicatedEnd) =>
#if PLANTED
        !Crypto.Planted.Is("retention-deletes-only-copy") &&
#endif
        stream.BodiesEnd > replicatedEnd(stream.Log.Header.Id) && !stream.AreBodiesDamaged(store.Damages);

    /// <summary>Each deletion of statements makes a stream's whole index anew: a sixteenth of them goes at once, not a few each second.</summary>
    private static TimeSpan? LateHistoryAge(RetentionPolicy policy) => policy.HistoryAge * (17.0 / 16);

    private static bool IsOver(TimeSpan? age, long? storedAt, long now) => age is { } most && now - storedAt > most.TotalMilliseconds;

    private static DeletionPlan PlanOf(StreamLog log, OrderedDictionary<StreamId, DeletionPlan> streams)
    {
        if (!streams.TryGetValue(log.Header.Id, out DeletionPlan? stream))
        {
            streams.Add(log.Header.Id, stream = new DeletionPlan(log));
        }

        return stream;
    }
}
