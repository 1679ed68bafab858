using System.Threading.RateLimiting;
using Bft.Client;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Reads a topic from the witnesses while it has news. Callers must hold the state's lock.</summary>
/// <remarks>A key has few calls, so a quiet topic gives up its subscription. <see cref="TopicWatch"/> wakes it again.</remarks>
internal sealed class FeedLoop(
    TopicFeed feed, TopicSet feeds, TopicSource source, EntryDecoder decoder, BftClient client, StateLock stateLock,
    RunLifetime lifetime, TimeProvider time, TimeSpan idleTime)
{
    /// <summary>The lock is free between so many messages, because one message may go to every session.</summary>
    private const int EntriesPerLock = 32;
    private const int SlotTimeMs = 2000;
    private const int QuietMs = 15;

    private CancellationTokenSource? _attempt;
    private bool _needsCheck;
    private bool _isFollowing;
    private long _openedAt;
    private long _readAt;

    /// <summary>Whether the subscription stays open while no other topic needs its slot.</summary>
    public bool StaysOpen { get; set; }

    public bool IsRunning { get; private set; }

    public Task Running { get; private set; } = Task.CompletedTask;

    /// <summary>Asks the witnesses for the topic's end, and reads up to there.</summary>
    public void Check()
    {
        _needsCheck = true;
        Wake();
    }

    /// <summary>
    /// Gives up the present reading and the end that it aims at, because the feed's position or right has changed.
    /// </summary>
    public void Restart()
    {
        _ = _attempt?.CancelAsync();
        Check();
    }

    public void Wake()
    {
        if (!IsRunning && !feed.IsBarred && !lifetime.Stopped.IsCancellationRequested)
        {
            (IsRunning, Running) = (true, lifetime.Run(RunAsync));
        }
    }

    private async Task RunAsync()
    {
        while (true)
        {
            bool needsCheck;
            using CancellationTokenSource attempt = CancellationTokenSource.CreateLinkedTokenSource(lifetime.Stopped);
            using (stateLock.Enter())
            {
                (needsCheck, _needsCheck) = (_needsCheck, false);
                if (!(IsRunning = (needsCheck || feed.IsLagging) && !feed.IsBarred && !lifetime.Stopped.IsCancellationRequested))
                {
                    return;
                }

                _attempt = attempt;
            }

            try
            {
                await ReadWithRetriesAsync(needsCheck, attempt.Token);
            }
            catch (Exception error) when (error.IsEndBy(attempt.Token))
            {
                NeedCheck();
            }
            finally
            {
                stateLock.Locked(() => _attempt = null);
            }
        }
    }

    private Task ReadWithRetriesAsync(bool needsCheck, CancellationToken cancellationToken) => source.RetryFor(feed.Topic).RunAsync(
        async token =>
        {
            bool asksForEnd = needsCheck;
            needsCheck = true; // The topic may have grown before the next try.
            await ReadInSlotAsync(asksForEnd ? await FindEndAsync(token) : null, token);
        },
        cancellationToken);

    private void NeedCheck()
    {
        using (stateLock.Enter())
        {
            _needsCheck = true;
        }
    }

    /// <summary>Returns the topic's end, or null if the feed is there already.</summary>
    private async Task<Cursor?> FindEndAsync(CancellationToken cancellationToken)
    {
        using RateLimitLease permit = await source.PermitSearchAsync(cancellationToken);
        Cursor end = await client.GetHeadAsync(feed.Topic, cancellationToken);
        if (!feed.HasPosition && end.Positions.Count > 0)
        {
            // The feed must know each purge that is older than its first position, or it would read the topic again.
            await client.Directory.CheckAsync(_ => false, cancellationToken);
            feeds.ApplyDirectory();
        }

        return stateLock.Locked(() => !feed.HasPosition || feed.Head.Covers(end) ? Reach(end) : end);
    }

    private Cursor? Reach(Cursor end)
    {
        using (stateLock.Enter())
        {
            _attempt!.Token.ThrowIfCancellationRequested();
            feed.MoveTo(end);
            feeds.OnReady(feed);
            return null;
        }
    }

    private async Task ReadInSlotAsync(Cursor? end, CancellationToken cancellationToken)
    {
        if (end is null && !StaysOpen && !feed.IsLagging)
        {
            return;
        }

        await source.FeedSlots.RunAsync(
            async slot =>
            {
                (_openedAt, _readAt, _isFollowing) = (time.MonotonicMs, 0, false);
                if (end is not null)
                {
                    // An order may put later batches among those up to the end, and none of them may be left for afterwards.
                    Cursor? until = client.Cluster.OrderOf(feed.Topic) is null ? end : null;
                    await ReadAsync(new SubscriptionOptions { Until = until, KnownEnd = end }, idle: null, slot);
                    end = Reach(end);
                }

                _isFollowing = true;
                await (source.FeedSlots.IsShort && !feed.IsLagging ? Task.CompletedTask : FollowAsync(slot));
            },
            MayLeave,
            cancellationToken);
        if (end is not null)
        {
            NeedCheck();
        }
    }

    /// <summary>Its time in the slot counts only with a batch, so that it makes progress even on a slow line.</summary>
    private bool MayLeave() => time.MonotonicMs is var now
        && ((_readAt > 0 && _openedAt < now - SlotTimeMs) || (_isFollowing && !feed.IsLagging && _readAt < now - QuietMs));

    private async Task FollowAsync(CancellationToken slot)
    {
        slot.ThrowIfCancellationRequested();
        using CancellationTokenSource idle = time.StartTimeout(StaysOpen ? Timeout.InfiniteTimeSpan : idleTime, slot);
        try
        {
            await ReadAsync(new SubscriptionOptions(), StaysOpen ? null : idle, idle.Token);
        }
        catch (OperationCanceledException) when (idle.IsCancellationRequested && !slot.IsCancellationRequested)
        {
            // The topic has been idle.
        }
    }

    private async Task ReadAsync(SubscriptionOptions options, CancellationTokenSource? idle, CancellationToken cancellationToken)
    {
        Cursor start = stateLock.Locked(feed.Head.Copy);
        options = options with { StartAt = start, QueueBytesMax = 4 << 20 };
        Entry[] entries = new Entry[EntriesPerLock];
        await foreach (TopicEvent next in source.FollowAsync(feed.Topic, options, cancellationToken))
        {
            if (next.Purge is { } purge)
            {
                feeds.Purge(purge);
            }
            else if (next.Batch is { } batch)
            {
                Add(batch, entries);
                _readAt = time.MonotonicMs;
                idle?.CancelAfter(idleTime);
            }
            else if (next.Gaps.Count > 0)
            {
                Skip(next.Gaps);
                _readAt = time.MonotonicMs;
            }
            else if (next.Stall is not null)
            {
                OnStalled();
            }
            else if (next.IsKnownEndReached && options.Until is null)
            {
                return;
            }
        }
    }

    /// <summary>The time counts as reading, so that another topic can have the slot.</summary>
    private void OnStalled()
    {
        _readAt = time.MonotonicMs;
        using (stateLock.Enter())
        {
            _attempt!.Token.ThrowIfCancellationRequested();
            feed.OnStalled();
        }
    }

    private void Add(DeliveredBatch batch, Entry[] entries)
    {
        for (int next = batch.FirstPosition, count; next < batch.Count; Array.Clear(entries))
        {
            for (count = 0; count < entries.Length && next < batch.Count; count++)
            {
                entries[count] = decoder.DecodeNew(batch[next++]);
            }

            using (stateLock.Enter())
            {
                _attempt!.Token.ThrowIfCancellationRequested();
                feed.Add(batch, entries.AsSpan(0, count));
            }
        }
    }

    private void Skip(IReadOnlyList<SlotsSkipped> gaps)
    {
        Cursor floors = new(feed.Topic);
        foreach (SlotsSkipped gap in gaps.Where(gap => !gap.IsWithheld))
        {
            floors.Set(gap.Stream, new CursorPosition(gap.Floor));
        }

        using (stateLock.Enter())
        {
            _attempt!.Token.ThrowIfCancellationRequested();
            feed.MoveTo(floors);
            foreach (SlotsSkipped withheld in gaps.Where(gap => gap.IsWithheld))
            {
                feed.Pass(withheld);
            }
        }
    }
}
