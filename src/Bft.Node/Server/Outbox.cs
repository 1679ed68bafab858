using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Frames that wait for one call's writer. Bounded in bytes: when it overflows the call ends, and what matters is sent again on the next one.</summary>
/// <param name="bytesMax">Unit: bytes.</param>
/// <param name="time">The clock.</param>
/// <param name="all">What waits on all calls of the same key; null: nobody counts it.</param>
internal sealed class Outbox<T>(int bytesMax, TimeProvider time, OutboxTotal? all = null)
    where T : class, IFrame
{
    /// <summary>With less an outbox is not to blame that all together hold too much. Unit: bytes.</summary>
    private const int SmallBytes = 64 * 1024;

    private static readonly WriteOptions Gather = new(WriteFlags.BufferHint);
    private static readonly WriteOptions Send = new();

    private readonly Lock _lock = new();
    private readonly Dictionary<StreamId, int> _tips = []; // where the tip of a stream waits; bound: as many as frames
    private readonly Signal _changed = new();
    private List<T> _frames = [];
    private long _bytes;
    private long _underWay; // taken by the writer, which has not come back yet
    private bool _isClosed;
    private long _tipsDueMs;

    /// <summary>After tips were written, the next ones wait this long, unless another frame takes them along.</summary>
    public TimeSpan TipInterval { get; init; }

    /// <summary>D8: the share of the caller's party in the memory for unread replies.</summary>
    public SharedLimit.Share? Share { get; init; }

    /// <summary>Cancelled when the outbox overflowed: the call is to end.</summary>
    public CancellationTokenSource Over { get; } = time.StartTimeout(Timeout.InfiniteTimeSpan);

    public void Post(T frame, int bytes)
    {
        lock (_lock)
        {
            Add(frame, bytes);
        }

        _changed.Set();
    }

    /// <summary>A stored tip: only the last one of a stream matters to whoever is late.</summary>
    public void PostTip(StreamId stream, T tip, int bytes)
    {
        lock (_lock)
        {
            if (_tips.TryGetValue(stream, out int waiting))
            {
                _frames[waiting] = tip;
                return;
            }

            if (Add(tip, bytes))
            {
                _tips.Add(stream, _frames.Count - 1);
            }
        }

        _changed.Set();
    }

    /// <summary>What is not written is dropped.</summary>
    public void Close()
    {
        lock (_lock)
        {
            Drop();
        }

        _changed.Set();
    }

    /// <summary>Writes what comes until the outbox closes or the call ends; a heartbeat when nothing came for a while.</summary>
    public async Task WriteAllAsync(IAsyncStreamWriter<T> writer, T heartbeat, TimeSpan heartbeatInterval)
    {
        List<T> taken = [];
        try
        {
            while (!await TakeAsync(taken, heartbeatInterval))
            {
                if (taken.Count == 0)
                {
                    taken.Add(heartbeat);
                }

                for (int i = 0; i < taken.Count; i++)
                {
                    writer.WriteOptions = i < taken.Count - 1 ? Gather : Send;
                    await writer.WriteAsync(taken[i]).WaitAsync(Over.Token);
                }

                taken.Clear();
            }
        }
        finally
        {
            lock (_lock)
            {
                Free(_underWay);
                _underWay = 0;
            }
        }
    }

    private async ValueTask<bool> TakeAsync(List<T> into, TimeSpan heartbeatInterval)
    {
        for (bool isHeartbeatDue = false; ;)
        {
            Task changed;
            TimeSpan pause;
            lock (_lock)
            {
                pause = PauseOfTips();
                if (pause <= TimeSpan.Zero && (TryTake(into) || isHeartbeatDue))
                {
                    return _isClosed;
                }

                changed = _changed.Next;
            }

            await changed.WaitAsync(pause > TimeSpan.Zero ? pause : heartbeatInterval, time, Over.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Over.Token.ThrowIfCancellationRequested();
            isHeartbeatDue = !changed.IsCompleted;
        }
    }

    private TimeSpan PauseOfTips() => _tips.Count > 0 && _tips.Count == _frames.Count && _bytes < SmallBytes
        ? TimeSpan.FromMilliseconds(_tipsDueMs - time.MonotonicMs)
        : TimeSpan.Zero;

    private bool TryTake(List<T> into)
    {
        if (_tips.Count > 0)
        {
            _tipsDueMs = time.MonotonicMs + (long)TipInterval.TotalMilliseconds;
        }

        into.AddRange(_frames);
        _frames.Clear();
        _tips.Clear();
        Free(_underWay);
        (_underWay, _bytes) = (_bytes, 0);
        return into.Count > 0 || _isClosed;
    }

    /// <returns>Whether it waits here: not in an outbox that is closed, or overflowed with it.</returns>
    private bool Add(T frame, int bytes)
    {
        if (_isClosed)
        {
            return false;
        }

        _bytes += bytes;
        _frames.Add(frame);
        Share?.Add(bytes);
        bool areTooMany = all?.Add(bytes) == true;
        if (_bytes > bytesMax || (_bytes > SmallBytes && (areTooMany || Share?.IsExceededBy(bytes) == true)))
        {
            Drop();
            _ = Over.CancelAsync();
        }

        return !_isClosed;
    }

    private void Free(long bytes)
    {
        all?.Add(-bytes);
        Share?.Add(-bytes);
    }

    private void Drop()
    {
        _isClosed = true;
        _frames = [];
        _tips.Clear();
        Free(_bytes);
        _bytes = 0;
    }
}
