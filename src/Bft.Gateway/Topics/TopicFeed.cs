using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The one subscription to a topic that all readers share, and its recent messages. Use it under the hub's lock.</summary>
internal sealed class TopicFeed(Hub hub, Topic topic)
{
    public const string Kind = "topic";

    /// <summary>The witnesses still have what came after the last save, so a restart reads that again.</summary>
    private const int SaveIntervalMs = 10_000;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(5);

    private readonly Dictionary<long, Entry> _recent = []; // bound: this topic's part of Limits.RecentBytes, and one batch
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Pulse _advanced = new();
    private long _bytes;
    private long _savedAt;
    private bool _hasPosition;

    public Topic Topic => topic;

    public RetainedMessages Retained { get; } = new(hub, topic);

    public HashSet<FeedReader> Readers { get; } = []; // bound: connections and shared groups

    /// <summary>Completes when the feed has reached the end that the topic had at the start.</summary>
    public Task Ready => _ready.Task;

    /// <summary>The position before the oldest recent message.</summary>
    public Cursor Tail { get; private set; } = new(topic);

    /// <summary>The position after the newest message.</summary>
    public Cursor Head { get; private set; } = new(topic);

    public long FirstIndex { get; private set; }

    public long EndIndex => FirstIndex + _recent.Count;

    public Entry this[long index] => _recent[index];

    /// <summary>Where a reader begins that wants what is published from now on.</summary>
    public Cursor Now() => Head.Copy().Raise(hub.Writers.GetValueOrDefault(topic)?.Certified ?? Head);

    public void Restore(Saved saved)
    {
        Array.ForEach(saved.Retained, Retained.Restore);
        (Head, _hasPosition) = (Cursors.Parse(saved.Cursor), true);
        Tail = Head.Copy();
    }

    public async Task WhenPassedAsync(CertifiedBatch batch, TimeSpan timeout)
    {
        using CancellationTokenSource limit = new(timeout);
        while (!limit.IsCancellationRequested)
        {
            Task advanced;
            lock (hub.Gate)
            {
                if (Head.PositionOf(batch.Header.Id).Next > batch.Sequence)
                {
                    return;
                }

                advanced = _advanced.Next;
            }

            await advanced.WaitAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public async Task RunAsync()
    {
        while (!hub.Stopping.IsCancellationRequested)
        {
            try
            {
                await (Ready.IsCompleted ? Task.CompletedTask : StartAsync());
                await ReadAsync(new SubscriptionOptions { StartAt = Head.Copy() });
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
            await ReadAsync(new SubscriptionOptions { StartAt = Head.Copy(), Until = end });
        }

        Task saving;
        lock (hub.Gate)
        {
            Evict(bytesMax: 0);
            (Tail, _hasPosition) = (Head.Raise(end).Copy(), true);
            saving = hub.State.SaveAsync(Kind, topic.Name, Snapshot);
        }

        await saving;
        lock (hub.Gate)
        {
            _ready.SetResult();
            Wake();
        }
    }

    private async Task ReadAsync(SubscriptionOptions options)
    {
        await using Subscription subscription = await hub.Client.SubscribeAsync(topic, options with { QueueBytesMax = 8 << 20 }, hub.Stopping);
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(hub.Stopping))
        {
            Entry[] entries = [.. Enumerable.Range(batch.FirstPosition, batch.Count - batch.FirstPosition).Select(i => Entry.Of(batch[i], hub.Bus, hub.Names))];
            lock (hub.Gate)
            {
                Evict(Limits.RecentBytes / hub.Feeds.Count);
                Array.ForEach(entries, Add);
                Head.Set(batch.Header.Id, entries[^1].After);
                Wake();
                if (Environment.TickCount64 - _savedAt > SaveIntervalMs)
                {
                    _savedAt = Environment.TickCount64;
                    hub.State.SaveSoon(Kind, topic.Name, Snapshot);
                }
            }
        }
    }

    private void Add(Entry entry)
    {
        _recent[EndIndex] = entry;
        _bytes += entry.Bytes;
        if (entry.IsRetained)
        {
            Retained.Apply(entry);
        }

        if (entry.Name is null && !entry.IsHidden && hub.Options.Mqtt is not null)
        {
            hub.Monitoring.OnDropped(topic, $"MQTT cannot carry {entry.Position} ({entry.Error ?? "its subject makes no name of this topic"}).");
        }
    }

    private void Evict(long bytesMax)
    {
        while (_bytes > bytesMax && _recent.Remove(FirstIndex, out Entry? oldest))
        {
            FirstIndex++;
            _bytes -= oldest.Bytes;
            Tail.Set(oldest.Position.Stream, oldest.After);
        }
    }

    private void Wake()
    {
        _advanced.Fire();
        foreach (FeedReader reader in Readers)
        {
            reader.Wake();
        }
    }

    private Saved Snapshot() => new(topic.Name, Head.Encode(), Retained.Snapshot());

    internal sealed record Saved(string Topic, byte[] Cursor, RetainedMessages.Saved[] Retained);
}
