using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>How far the gateway has read a topic. Each message passes here once. Callers must hold the state's lock.</summary>
internal sealed class TopicFeed : ISaved
{
    public const string Kind = "topic";

    private readonly Hub _hub;
    private readonly Dictionary<FeedReader, Action> _readers = []; // bound: the connections
    private readonly TaskCompletionSource _positioned = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Signal _advanced = new();
    private CertifiedBatch? _published;

    /// <param name="hub">The gateway.</param>
    /// <param name="topic">The topic.</param>
    /// <param name="start">Where reading goes on, or null for the topic's present end.</param>
    public TopicFeed(Hub hub, Topic topic, Cursor? start)
    {
        (_hub, Head, Recent) = (hub, start ?? new Cursor(topic), new RecentMessages(topic, hub.RecentBudget));
        Recent.Reset(Head);
        Loop = new FeedLoop(hub, this);
        if (start is not null)
        {
            _positioned.SetResult();
        }
    }

    public Topic Topic => Head.Topic;

    public FeedLoop Loop { get; }

    /// <summary>The position after the newest message. Only the feed's loop changes it.</summary>
    public Cursor Head { get; }

    public RecentMessages Recent { get; }

    /// <summary>Completes when the feed knows where it begins. It would miss a message that is published before that.</summary>
    public Task Positioned => _positioned.Task;

    public bool HasPosition => Positioned.IsCompleted;

    /// <summary>Whether the feed has reached the end that the topic had when the gateway started.</summary>
    public bool IsReady { get; set; }

    /// <summary>Whether a client was told of a certificate for a batch that the feed has not read yet.</summary>
    public bool IsLagging => _published is not null;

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

    public void Watch(FeedReader reader, Action wake) => _readers[reader] = wake;

    public void Unwatch(FeedReader reader) => _readers.Remove(reader);

    public CatchUp CatchUp(Cursor from, Action wake) => new(_hub, from.Copy(), Head.Copy(), wake);

    /// <summary>Notes a batch of the gateway's own, before any client is told of it.</summary>
    public void OnPublished(CertifiedBatch batch)
    {
        if (!HasPassed(batch) && !(_published?.Header.Id == batch.Header.Id && _published.Sequence >= batch.Sequence))
        {
            _published = batch;
            _hub.Topics.Lagging.Add(this);
            Loop.Wake();
        }
    }

    /// <summary>Completes when the feed has read what the gateway has published so far.</summary>
    public Task WhenCurrentAsync(CancellationToken cancellationToken) =>
        _published is { } last ? _hub.State.WaitUntilAsync(_advanced, () => HasPassed(last), cancellationToken) : Task.CompletedTask;

    /// <summary>Takes the next messages of a batch.</summary>
    public void Add(DeliveredBatch batch, ReadOnlySpan<Entry> entries)
    {
        if (Head.PositionOf(batch.Header.Id).Next < entries[0].Position.Sequence)
        {
            Cursor start = new(Topic);
            start.Set(batch.Header.Id, new CursorPosition(entries[0].Position.Sequence));
            MoveTo(start);
        }

        if (entries[0].Position.Index == batch.FirstPosition)
        {
            _hub.Retained.OnBatch(Topic, batch);
        }

        foreach (Entry entry in entries)
        {
            if (entry.IsRetained)
            {
                _hub.Retained.Add(batch[entry.Position.Index], entry);
            }

            _hub.OnRead(this, entry);
            Head.Set(entry.Position.Stream, entry.After);
            Recent.Add(entry);
        }

        OnAdvanced();
    }

    /// <summary>Moves to the first position, or past what the witnesses no longer have.</summary>
    public void MoveTo(Cursor end)
    {
        if (HasPosition && Head.Covers(end))
        {
            return;
        }

        long batches = end.Positions.Sum(
            stream => Math.Max(0, (long)stream.Value.Next.Value - (long)Head.PositionOf(stream.Key).Next.Value));
        Recent.Reset(Head.Raise(end));
        if (!_positioned.TrySetResult())
        {
            _hub.Monitoring.OnSkipped(Topic, batches);
            _hub.OnGap(Topic);
        }

        OnAdvanced();
    }

    public void Save() => _hub.State.Put(Kind, Topic.Name, Head.Encode());

    private bool HasPassed(CertifiedBatch batch) => Head.PositionOf(batch.Header.Id).Next > batch.Sequence;

    private void OnAdvanced()
    {
        if (_published is { } last && HasPassed(last))
        {
            _published = null;
            _hub.Topics.Lagging.Remove(this);
        }

        _hub.State.SaveLater(this);
        _advanced.Set();
        foreach (Action wake in _readers.Values)
        {
            wake();
        }
    }
}
