namespace Bft.Node;

/// <summary>Limits the bytes that publishers and peers may bring while uploads lag and the disk is nearly full. Thread-safe.</summary>
/// <remarks>
/// The rate falls with the free space, so it settles at the rate of the uploads. Peers are limited too, because a
/// witness fetches from them whatever it does not take from a publisher.
/// </remarks>
/// <param name="segmentBytes">The size of a journal segment.</param>
/// <param name="time">The clock.</param>
internal sealed class DiskThrottle(long segmentBytes, TimeProvider time)
{
    /// <summary>How often <see cref="Update"/> is to be called.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    /// <summary>How long to wait before asking <see cref="IsOpen"/> again.</summary>
    public static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private static readonly TimeSpan HorizonMin = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private long? _credit;

    /// <summary>With more room than this, nothing is limited.</summary>
    public long StartBytes => 12 * segmentBytes;

    public bool IsLimiting => Credit is not null;

    public bool IsOpen => Credit is null or > 0;

    private long? Credit
    {
        get
        {
            lock (_lock)
            {
                return _credit;
            }
        }
    }

    /// <param name="isBehind">Uploads can free space, but have not yet.</param>
    /// <param name="roomBytes">See <see cref="DiskSpace.RoomBytes"/>.</param>
    /// <param name="uploadTime">How long a round of uploads takes. The space must last that long, as it returns all at once.</param>
    public void Update(bool isBehind, long roomBytes, TimeSpan uploadTime)
    {
        TimeSpan horizon = uploadTime > HorizonMin ? uploadTime : HorizonMin;
        long share = (long)(Math.Max(roomBytes, segmentBytes) * (Interval / horizon));
        lock (_lock)
        {
            // S5: a full disk refuses batches, and a purge must not wait behind those.
            long credit = roomBytes > 0 ? Math.Min(_credit ?? 0, 0) + share : long.MaxValue;
            _credit = isBehind && roomBytes < StartBytes ? credit : null;
        }
    }

    /// <summary>Charges for bytes that passed while it was open. A frame of any size may pass, and later ones wait for it.</summary>
    public void Take(long bytes)
    {
        lock (_lock)
        {
            _credit -= bytes;
        }
    }

    public async ValueTask TakeAsync(long bytes, CancellationToken cancellationToken)
    {
        while (!IsOpen)
        {
            await Task.Delay(Pause, time, cancellationToken);
        }

        Take(bytes);
    }
}
