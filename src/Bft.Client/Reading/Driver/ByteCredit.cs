namespace Bft.Client;

/// <summary>Counts bytes between a witness and the application; whoever reads more of them waits while there are too many (R6). Thread-safe.</summary>
internal sealed class ByteCredit(long max)
{
    /// <summary>The role may hold bodies that wait for frames not read yet (a link's target, R2): so its part holds reading back only for a while.</summary>
    private const int HeldTimeoutMs = 500;

    private readonly Lock _gate = new();
    private readonly Signal _room = new();
    private long _moving;
    private long _held;
    private long _fullSince = long.MaxValue; // also while nobody waits: the timeout is for what is held, not for each frame

    /// <summary>All bytes counted now.</summary>
    public long Bytes
    {
        get
        {
            lock (_gate)
            {
                return _moving + _held;
            }
        }
    }

    /// <summary>Bytes on their way to the role, or from there to the application.</summary>
    public void Add(long bytes)
    {
        lock (_gate)
        {
            _moving += bytes;
        }
    }

    /// <summary>They arrived.</summary>
    public void Remove(long bytes)
    {
        lock (_gate)
        {
            _moving -= bytes;
            WakeIfRoom();
        }
    }

    /// <summary>Bytes that the role holds back (R2, R5).</summary>
    public void SetHeld(long bytes)
    {
        lock (_gate)
        {
            _held = bytes;
            WakeIfRoom();
        }
    }

    /// <summary>Whether another frame may be read.</summary>
    /// <param name="heldForMs">For how long there was no room. Unit: milliseconds.</param>
    public bool HasRoom(long heldForMs)
    {
        lock (_gate)
        {
            return _moving < max && (_moving + _held < max || heldForMs >= HeldTimeoutMs);
        }
    }

    /// <summary>Waits until fewer than the most are counted.</summary>
    public ValueTask WaitForRoomAsync(TimeProvider time, CancellationToken cancellationToken) =>
        HasRoom(FullForMs(time)) ? ValueTask.CompletedTask : new ValueTask(WaitUntilRoomAsync(time, cancellationToken));

    private async Task WaitUntilRoomAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        while (!HasRoom(FullForMs(time)))
        {
            Task room;
            lock (_gate)
            {
                room = _moving + _held < max ? Task.CompletedTask : _room.Next;
            }

            await room.WaitAsync(TimeSpan.FromMilliseconds(HeldTimeoutMs), time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    private long FullForMs(TimeProvider time)
    {
        lock (_gate)
        {
            long now = time.MonotonicMs;
            _fullSince = _moving + _held < max ? long.MaxValue : Math.Min(_fullSince, now);
            return Math.Max(0, now - _fullSince);
        }
    }

    private void WakeIfRoom()
    {
        if (_moving + _held < max)
        {
            _fullSince = long.MaxValue;
            _room.Set();
        }
    }
}
