namespace Bft.Gateway;

/// <summary>Shares the memory for waiting messages among all sessions and groups. Callers must hold the state's lock.</summary>
internal sealed class QueueMemory(Limits limits)
{
    private const int BytesMin = 8 * 1024;

    /// <summary>The bytes that all queues have. A message counts once, however many have it.</summary>
    public long QueuedBytes { get; set; }

    /// <summary>The positions that all queues keep in topics which they read later.</summary>
    public int Positions { get; set; }

    public bool HasRoomForPosition => Positions < limits.Subscriptions;

    /// <summary>A queue's share shrinks with the free memory. Those whose clients are away leave half of it to the others.</summary>
    public long AllowanceOf(bool isOnline) => isOnline
        ? Math.Max((limits.QueuedBytes - QueuedBytes) / 8, Math.Min(Limits.GuaranteedBytes, limits.QueuedBytes / 8))
        : ((limits.QueuedBytes / 2) - QueuedBytes) / 8;

    /// <summary>A few small messages have room even if others have taken all, so that they do not depend on retention.</summary>
    public bool IsWithinMinimum(long queueBytes) =>
        queueBytes <= Math.Min(BytesMin, limits.QueuedBytes / 8) && QueuedBytes < 2 * limits.QueuedBytes;
}
