using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>How far the gateway has read a topic. Each message passes here once. Callers must hold the state's lock.</summary>
internal sealed class TopicFeed : ISaved
{
    public static readonly ValueKind<byte[]> Kind = new("topic", StateJson.Default.ByteArray);
    public static readonly ValueKind<ulong> PurgeKind = new("purged", StateJson.Default.UInt64);

    private readonly TopicSet _feeds;
    private readonly BftClient _client;
    private readonly StateStore _state;
    private readonly StateLock _stateLock;
    private readonly Monitoring _monitoring;
    private readonly Dictionary<FeedReader, Action> _readers = []; // bound: the connections
    private readonly TaskCompletionSource _positioned = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Signal _advanced = new();
    private readonly Dictionary<StreamId, ulong> _counters =
        []; // of the streams that this run has read; bound: the topic's streams
    private readonly HashSet<StreamId> _gone = []; // which a slow witness may still show; bound: the streams of the last purge
    private CertifiedBatch? _published;

    /// <summary>Reading goes on at the start. Without one, it begins at the topic's present end.</summary>
    public TopicFeed(
        TopicSet feeds, BftClient client, StateStore state, StateLock stateLock, Monitoring monitoring, RecentMessages.Budget budget,
        Topic topic, Cursor? start)
    {
        _feeds = feeds;
        _client = client;
        _state = state;
        _stateLock = stateLock;
        _monitoring = monitoring;
        Head = start ?? new Cursor(topic);
        Recent = new RecentMessages(topic, budget);
        Recent.Reset(Head);
        Loop = feeds.CreateLoop(this);
        PurgedUpTo = client.PurgeOf(Topic);
        if (start is not null)
        {
            _positioned.SetResult();
        }
    }

    public Topic Topic => Head.Topic;

    public FeedLoop Loop { get; }

    /// <summary>The position after the newest message. Only the feed's loop and a purge change it.</summary>
    public Cursor Head { get; }

    public RecentMessages Recent { get; }

    /// <summary>Completes when the feed knows where it begins. It would miss a message that is published before that.</summary>
    public Task Positioned => _positioned.Task;

    public bool HasPosition => Positioned.IsCompleted;

    /// <summary>Whether the feed has reached the end that the topic had when the gateway started.</summary>
    public bool IsReady { get; set; }

    /// <summary>Whether the feed has all that is ordered, and further messages have waited for some seconds.</summary>
    public bool IsStalled { get; private set; }

    /// <summary>Whether a client was told of a certificate for a batch that the feed has not read yet.</summary>
    public bool IsLagging => _published is not null;

    /// <summary>The counter of the last purge that the gateway's state reflects, or 0.</summary>
    public ulong PurgedUpTo { get; set; }

    /// <summary>Whether the feed rests, because the directory does not let the key read or the feed is forgotten.</summary>
    public bool IsBarred { get; private set; }

    /// <summary>What the witnesses' list said when the feed was last checked, or null if the topic is not in it.</summary>
    public TopicInfo? Listed { get; set; }

    /// <summary>The positions of the readers that will come back, even while they are stopped.</summary>
    public HashSet<Cursor> KeptPositions { get; } = []; // bound: the limit on positions

    public IEnumerable<Cursor> ReaderPositions => _readers.Keys.Select(reader => reader.Position).Union(KeptPositions);

    public bool HasHadSeveralReaders { get; private set; }

    public bool IsUnused => Head.Positions.Count == 0 && _readers.Count == 0 && !IsLagging && !Loop.IsRunning;

    /// <summary>Where a reader begins that wants what is published from now on.</summary>
    public Cursor Now()
    {
        Cursor now = Head.Copy();
        if (_published is { } last)
        {
            now.Set(last.Header.Id, new CursorPosition(last.Sequence.Following));
        }

        return now;
    }

    public void Watch(FeedReader reader, Action wake)
    {
        _readers[reader] = wake;
        HasHadSeveralReaders |= _readers.Count > 1;
    }

    public void Unwatch(FeedReader reader) => _readers.Remove(reader);

    public CatchUp CatchUp(Cursor from, Action wake) => _feeds.StartCatchUp(this, from, wake);

    /// <summary>Notes a batch of the gateway's own, before any client is told of it.</summary>
    public void OnPublished(CertifiedBatch batch)
    {
        if (!HasPassed(batch) && !(_published?.Header.Id == batch.Header.Id && _published.Sequence >= batch.Sequence))
        {
            _published = batch;
            _feeds.Lagging.Add(this);
            Loop.Wake();
        }
    }

    /// <summary>Completes when the feed has read what the gateway has published so far.</summary>
    public Task WhenCurrentAsync(CancellationToken cancellationToken) =>
        _published is { } last && !IsStalled ? WhenPassedAsync(last, cancellationToken) : Task.CompletedTask;

    public Task WhenPassedAsync(CertifiedBatch batch, CancellationToken cancellationToken) =>
        _stateLock.WaitUntilAsync(_advanced, () => HasPassed(batch), cancellationToken);

    /// <summary>One stalled order must not keep the gateway from serving what it has, and its other topics.</summary>
    public void OnStalled()
    {
        IsStalled = true;
        _feeds.OnReady(this);
        OnAdvanced();
    }

    /// <summary>Completes when the feed has read up to an end that the witnesses have shown, or cannot do so any more.</summary>
    public Task ReadUpToAsync(Cursor end, CancellationToken cancellationToken)
    {
        ulong purge = PurgedUpTo;
        Loop.Check();
        return _stateLock.WaitUntilAsync(_advanced, () => Head.Covers(end) || IsBarred || PurgedUpTo != purge, cancellationToken);
    }

    /// <summary>Takes the next messages of a batch.</summary>
    public void Add(DeliveredBatch batch, ReadOnlySpan<Entry> entries)
    {
        if (IsPurged(batch.Header))
        {
            _gone.Add(batch.Header.Id);
            return;
        }

        _counters[batch.Header.Id] = batch.Header.Incarnation.Counter;
        MoveBefore(entries[0]);
        foreach (Entry entry in entries)
        {
            _feeds.OnRead(this, batch, entry);
            Head.Set(entry.Position.Stream, entry.After);
            Recent.Add(entry);
        }

        Head.Mark = entries[^1].Place?.Mark ?? Head.Mark;
        IsStalled = false;
        OnAdvanced();
    }

    /// <summary>Passes batches that are withheld from the gateway. No client could have got them, so they are no gap.</summary>
    public void Pass(SlotsSkipped withheld)
    {
        if (!_gone.Contains(withheld.Stream) && Head.PositionOf(withheld.Stream).Next < withheld.Floor)
        {
            Entry entry = Entry.Withheld(Topic, withheld);
            MoveBefore(entry);
            Head.Set(withheld.Stream, entry.After);
            Recent.Add(entry);
            OnAdvanced();
        }
    }

    /// <summary>Moves to the first position, or past what the witnesses no longer have.</summary>
    public void MoveTo(Cursor end)
    {
        _gone.ToList().ForEach(end.Forget);
        if (HasPosition && Head.Covers(end))
        {
            return;
        }

        long batches = end.Positions.Sum(
            stream => Math.Max(0, (long)stream.Value.Next.Value - (long)Head.PositionOf(stream.Key).Next.Value));
        Recent.Reset(Head.Raise(end));
        if (!_positioned.TrySetResult())
        {
            _monitoring.OnSkipped(Topic, batches);
            _feeds.OnGap(Topic);
        }

        OnAdvanced();
    }

    /// <summary>A barred feed keeps its position, and goes on from there when the right returns.</summary>
    public void SetBarred(bool isBarred)
    {
        if (isBarred == IsBarred)
        {
            return;
        }

        IsBarred = isBarred;
        Loop.Restart();
        if (isBarred)
        {
            _feeds.OnReady(this);
            IsReady = HasPosition;
        }

        OnAdvanced();
    }

    /// <summary>Drops all that the gateway holds of purged streams. It may be told of one purge many times.</summary>
    /// <remarks>
    /// A stream that the feed has only a position in is older than a purge that it learns of now. So no witness needs to be
    /// asked, which the key could not do for a removed topic.
    /// </remarks>
    public void Purge(ulong counter, IReadOnlyList<StreamId> streams)
    {
        bool isNew = counter > PurgedUpTo;
        if (isNew)
        {
            _gone.Clear();
        }

        _gone.UnionWith(streams);
        if ((!isNew && !streams.Any(Head.Positions.ContainsKey)) || _feeds.Find(Topic) != this)
        {
            return;
        }

        foreach (StreamId stream in Head.Positions.Keys.Where(one => isNew && _counters.GetValueOrDefault(one) <= counter)
            .Union(streams).ToArray())
        {
            Head.Forget(stream);
            _counters.Remove(stream);
        }

        if (isNew)
        {
            (PurgedUpTo, Listed) = (counter, null);
            _monitoring.Log.TopicPurged(Topic.Name);
        }

        OnAdvanced();
        Recent.Purge(Head);
        Cursor kept = Now();
        _readers.Keys.ToList().ForEach(reader => reader.OnPurged(kept));
        _feeds.OnPurged(kept, isNew ? counter : null);
        Loop.Restart();
        if (kept.Positions.Count == 0 && !Loop.StaysOpen && (IsBarred || (HasPosition && _readers.Count == 0)))
        {
            _feeds.Forget(this);
        }
    }

    public void Save()
    {
        if (!HasPosition)
        {
            return;
        }

        _state.Put(Kind, Topic.Name, Head.Encode());
        if (PurgedUpTo > 0)
        {
            _state.Put(PurgeKind, Topic.Name, PurgedUpTo);
        }
    }

    /// <summary>B6: a purge from before a restore counts only if the restored directory has it.</summary>
    public bool IsPurged(ulong counter) => PurgedUpTo > 0 && counter <= PurgedUpTo
        && (PurgedUpTo >= _client.Cluster.Committee.CounterAt(0) || counter <= _client.PurgeOf(Topic));

    private bool IsPurged(StreamHeader stream) => IsPurged(stream.Incarnation.Counter);

    /// <summary>Nobody must wait for a batch that the feed cannot read, so that counts as passed.</summary>
    private bool HasPassed(CertifiedBatch batch) =>
        Head.PositionOf(batch.Header.Id).Next > batch.Sequence || IsBarred || IsPurged(batch.Header);

    private void MoveBefore(Entry entry)
    {
        if (Head.PositionOf(entry.Position.Stream).Next < entry.Position.Sequence)
        {
            Cursor start = new(Topic);
            start.Set(entry.Position.Stream, new CursorPosition(entry.Position.Sequence));
            MoveTo(start);
        }
    }

    private void OnAdvanced()
    {
        if (_published is { } last && HasPassed(last))
        {
            _published = null;
            _feeds.Lagging.Remove(this);
        }

        _state.SaveLater(this);
        _advanced.Set();
        foreach (Action wake in _readers.Values)
        {
            wake();
        }
    }
}
