using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The one subscription to a topic that all readers share, with its recent and retained messages. Thread-safe.</summary>
internal sealed class TopicFeed(Hub hub, Topic topic)
{
    private const string Kind = "topic";

    /// <summary>The witnesses still have what came after the last save, so a restart reads that again.</summary>
    private const int SaveIntervalMs = 10_000;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly Dictionary<long, Entry> _recent = []; // bound: this topic's part of Limits.RecentBytes, and one batch
    private readonly ConcurrentDictionary<FeedReader, Action> _readers = []; // bound: connections and shared groups
    private readonly RetainedMessages<Entry> _retained =
        new(Limits.RetainedBytesPerTopic, (publisher, message) => Entry.Restore(topic, publisher, message, hub.Names));
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Signal _advanced = new();
    private Cursor _tail = new(topic); // before the oldest recent message
    private Cursor _head = new(topic); // after the newest message; only the feed's own task changes it
    private long _firstIndex;
    private long _bytes;
    private long _savedAt;
    private bool _hasPosition;

    public Topic Topic => topic;

    /// <summary>Completes when the feed has reached the end that the topic had at the start.</summary>
    public Task Ready => _ready.Task;

    private long EndIndex => _firstIndex + _recent.Count;

    private StateFolder.Item File => field ??= new(hub.State, Kind, topic.Name, Snapshot);

    public static void Load(Hub hub) => hub.State.Load<JsonObject>(Kind, file =>
    {
        Saved saved = file.Deserialize<Saved>(StateFolder.Json)!;
        if (hub.FeedOf(new Topic(saved.Topic)) is { } feed)
        {
            feed._retained.Restore(file);
            (feed._head, feed._tail, feed._hasPosition) = (Cursors.Parse(saved.Cursor), Cursors.Parse(saved.Cursor), true);
        }
    });

    /// <summary>Where a reader begins that wants what is published from now on.</summary>
    public Cursor Now()
    {
        lock (_lock)
        {
            Cursor now = _head.Copy();
            if (hub.WriterOf(topic)?.LastCertified is { } last && now.PositionOf(last.Header.Id).Next <= last.Sequence)
            {
                now.Set(last.Header.Id, new CursorPosition(last.Sequence.Following));
            }

            return now;
        }
    }

    /// <summary>Returns retained messages with the position that they have reached, so that a new reader misses and repeats none.</summary>
    public (Entry[] Retained, Cursor Head) Retained(Func<Entry, bool> isWanted)
    {
        lock (_lock)
        {
            return ([.. _retained.Values.Where(isWanted)], _head.Copy());
        }
    }

    public DateTimeOffset RetainTimeFor(string name)
    {
        lock (_lock)
        {
            return _retained.TimeFor(name);
        }
    }

    public void Watch(FeedReader reader, Action wake) => _readers[reader] = wake;

    public void Unwatch(FeedReader reader) => _readers.TryRemove(reader, out _);

    /// <summary>Returns the recent message at a reader's index, if any, or starts a catch-up if the reader is before them all.</summary>
    public Entry? TryRead(ref long index, Cursor position, Action wake, out CatchUp? catchUp)
    {
        lock (_lock)
        {
            catchUp = index < _firstIndex && !position.Covers(_tail) ? new CatchUp(hub, position.Copy(), _head.Copy(), wake) : null;
            if (index < _firstIndex && catchUp is null)
            {
                index = position.Covers(_head) ? EndIndex : _firstIndex;
            }

            return catchUp is null && index < EndIndex ? _recent[index++] : null;
        }
    }

    public async Task WhenPassedAsync(CertifiedBatch batch, TimeSpan timeout)
    {
        using CancellationTokenSource limit = new(timeout);
        await _advanced.WaitUntilAsync(_lock, () => _head.PositionOf(batch.Header.Id).Next > batch.Sequence, limit.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public async Task RunAsync()
    {
        while (!hub.Stopping.IsCancellationRequested)
        {
            try
            {
                await (Ready.IsCompleted ? Task.CompletedTask : StartAsync());
                await ReadAsync(new SubscriptionOptions { StartAt = _head.Copy() });
            }
            catch (Exception error) when (error is BftException or IOException or OperationCanceledException)
            {
                if (!hub.Stopping.IsCancellationRequested)
                {
                    hub.Monitoring.Log.ReadFailed(topic.Name, error.Message);
                }

                await Task.Delay(RetryDelay, hub.Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task StartAsync()
    {
        Cursor end = await hub.Client.GetHeadAsync(topic, hub.Stopping);
        if (_hasPosition)
        {
            // Retained messages may have been published while the gateway was down.
            await ReadAsync(new SubscriptionOptions { StartAt = _head.Copy(), Until = end, KnownEnd = end });
        }

        lock (_lock)
        {
            Evict(bytesMax: 0);
            (_tail, _hasPosition) = (_head.Raise(end).Copy(), true);
        }

        await File.SaveAsync();
        _ready.SetResult();
        Wake();
    }

    private async Task ReadAsync(SubscriptionOptions options)
    {
        await using Subscription subscription = await hub.Client.SubscribeAsync(topic, options with { QueueBytesMax = 8 << 20 }, hub.Stopping);
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(hub.Stopping))
        {
            Entry[] entries = [.. Enumerable.Range(batch.FirstPosition, batch.Count - batch.FirstPosition).Select(i => Entry.Of(batch[i], hub.Bus, hub.Names))];
            Array.ForEach(entries, hub.OnRead);
            Add(batch, entries);
            Wake();
            if (Environment.TickCount64 - _savedAt > SaveIntervalMs)
            {
                _savedAt = Environment.TickCount64;
                File.SaveSoon();
            }
        }
    }

    private void Add(DeliveredBatch batch, Entry[] entries)
    {
        lock (_lock)
        {
            Evict(Limits.RecentBytes / hub.Feeds.Count);
            _retained.OnBatch(batch);
            foreach (Entry entry in entries)
            {
                _recent[EndIndex] = entry;
                _bytes += entry.Bytes;
                if (entry.IsRetained && !_retained.Add(batch[entry.Position.Index], entry))
                {
                    hub.Monitoring.OnDropped(topic, $"'{entry.Name}' is delivered but not retained, because the topic's retained messages are at their limit.");
                }
            }

            _head.Set(batch.Header.Id, entries[^1].After);
        }
    }

    private void Evict(long bytesMax)
    {
        while (_bytes > bytesMax && _recent.Remove(_firstIndex, out Entry? oldest))
        {
            _firstIndex++;
            _bytes -= oldest.Bytes;
            _tail.Set(oldest.Position.Stream, oldest.After);
        }
    }

    private void Wake()
    {
        _advanced.Set();
        foreach ((_, Action wake) in _readers)
        {
            wake();
        }
    }

    private JsonObject Snapshot()
    {
        (byte[] Cursor, Lazy<JsonObject> Retained) state;
        lock (_lock)
        {
            state = (_head.Encode(), _retained.Snapshot());
        }

        JsonObject file = state.Retained.Value;
        file.Insert(0, "topic", topic.Name);
        file.Insert(1, "cursor", Convert.ToBase64String(state.Cursor));
        return file;
    }

    private sealed record Saved(string Topic, byte[] Cursor);
}
