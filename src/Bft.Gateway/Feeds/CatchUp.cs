using Bft.Client;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Reads from the witnesses what a reader has missed. Callers must hold the state's lock.</summary>
/// <remarks>It holds messages only while it has a slot, and gives that up to others if its reader is slow or has had its time.</remarks>
#pragma warning disable CA1001 // End disposes the token source.
internal sealed class CatchUp(
    TopicFeed feed, Cursor position, Action wake, TopicSet feeds, TopicSource source, EntryDecoder decoder, StateLock stateLock,
    RunLifetime lifetime, TimeProvider time)
#pragma warning restore CA1001
{
    private const int BufferBytes = 256 * 1024;
    private const int SlotTimeMs = 10_000;
    private const int StallMs = 500;

    private readonly Queue<Entry> _entries = new(); // bound: twice BufferBytes
    private readonly Signal _taken = new();
    private readonly CancellationTokenSource _over = CancellationTokenSource.CreateLinkedTokenSource(lifetime.Stopping);
    private long _beganAt = long.MaxValue;
    private long _movedAt;

    public Cursor Until { get; } = feed.Head.Copy();

    public bool IsOver { get; private set; }

    /// <summary>Whether the reader has taken all that the witnesses keep before <see cref="Until"/>.</summary>
    public bool IsComplete { get; private set; }

    public void Start()
    {
        CancellationToken token = _over.Token;
        _ = Task.Run(() => RunAsync(token), CancellationToken.None);
    }

    public Entry? TryRead()
    {
        if (_entries.TryDequeue(out Entry? entry))
        {
            _movedAt = time.MonotonicMs;
            (_entries.Count == 0 ? _taken : null)?.Set();
        }

        return entry;
    }

    /// <summary>The cancelled task must not go on under the caller's lock.</summary>
    public void End() => _ = _over.CancelAsync().ContinueWith(_ => _over.Dispose(), TaskScheduler.Default);

    private bool MayLeave()
    {
        using (stateLock.Enter())
        {
            long now = time.MonotonicMs;
            return _beganAt < now - SlotTimeMs || (_entries.Count > 0 && _movedAt < now - StallMs);
        }
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        bool isComplete;
        try
        {
            isComplete = await source.RetryFor(feed.Topic).RunAsync(ReadInSlotAsync, cancellationToken);
        }
        catch (Exception error) when (error.IsEndBy(cancellationToken) || error is ObjectDisposedException)
        {
            return; // The reader has gone, or the gateway is stopping.
        }

        using (stateLock.Enter())
        {
            _entries.Clear();
            _entries.TrimExcess();
            (IsComplete, IsOver) = (isComplete, true);
            wake();
        }
    }

    /// <summary>Each try begins where the reader is now. Returns false if it has given its slot up, or the topic is barred.</summary>
    private async Task<bool> ReadInSlotAsync(CancellationToken cancellationToken)
    {
        Cursor from;
        using (stateLock.Enter())
        {
            if (feed.IsBarred)
            {
                return false;
            }

            _entries.Clear();
            _beganAt = long.MaxValue;
            from = position.Copy();
        }

        return await source.CatchUpSlots.RunAsync(slot => ReadAsync(from, slot), MayLeave, cancellationToken);
    }

    private async Task ReadAsync(Cursor from, CancellationToken cancellationToken)
    {
        SubscriptionOptions options = new()
        {
            StartAt = from,
            Until = Until,
            KnownEnd = Until,
            QueueBytesMax = 2 << 20,
        };
        await foreach (TopicEvent next in source.FollowAsync(from.Topic, options, cancellationToken))
        {
            if (next.Purge is { } purge)
            {
                feeds.Purge(purge);
            }
            else if (next.Batch is { } batch)
            {
                await HandOverAsync(batch, cancellationToken);
            }
            else if (next.Gaps.Any(gap => gap.IsWithheld))
            {
                await HandOverAsync([.. next.Gaps.Where(gap => gap.IsWithheld).Select(gap => Entry.Withheld(from.Topic, gap))], cancellationToken);
            }
        }

        await TakenAsync(cancellationToken);
    }

    private async Task HandOverAsync(DeliveredBatch batch, CancellationToken cancellationToken)
    {
        List<Entry> part = [];
        for (int next = batch.FirstPosition; next < batch.Count; part.Clear())
        {
            for (int bytes = 0; next < batch.Count && bytes < BufferBytes; bytes += part[^1].Bytes)
            {
                part.Add(decoder.Decode(batch[next++]));
            }

            await HandOverAsync(part, cancellationToken);
        }
    }

    private async Task HandOverAsync(List<Entry> entries, CancellationToken cancellationToken)
    {
        await TakenAsync(cancellationToken);
        using (stateLock.Enter())
        {
            entries.ForEach(_entries.Enqueue);
            _beganAt = Math.Min(_beganAt, _movedAt = time.MonotonicMs);
            wake();
        }
    }

    private Task TakenAsync(CancellationToken cancellationToken) =>
        stateLock.WaitUntilAsync(_taken, () => _entries.Count == 0, cancellationToken);
}
