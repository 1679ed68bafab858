namespace Bft.Node;

/// <summary>What waits in the outboxes of one key, all together. Thread-safe.</summary>
/// <param name="bytesMax">Unit: bytes.</param>
internal sealed class OutboxTotal(long bytesMax)
{
    private long _bytes;

    /// <param name="bytes">Negative for what waits no longer.</param>
    /// <returns>Whether it is too much now.</returns>
    public bool Add(long bytes) => Interlocked.Add(ref _bytes, bytes) > bytesMax;
}
