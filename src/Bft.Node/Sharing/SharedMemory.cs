namespace Bft.Node;

/// <summary>D8: the sizes of the limits that several organisations share.</summary>
internal readonly record struct SharedMemory(long HeapBytes)
{
    /// <summary>One organisation can reach all limits at once, and a small heap then needs this for its other buffers.</summary>
    private const long SetAsideBytes = 128 * 1024 * 1024;

    private const int BytesPerCall = 32 * 1024;
    private const int BytesPerUncertifiedSlot = 1600;

    public int Calls => int.CreateSaturating(2 * Tenth / BytesPerCall);

    public long WaitingBytes => 2 * Tenth;

    public long ReplyBytes => Tenth;

    public long SubscriptionBytes => 2 * Tenth;

    public int UncertifiedSlots => int.CreateSaturating(Tenth / BytesPerUncertifiedSlot);

    private long Tenth => Math.Max(HeapBytes / 2, HeapBytes - SetAsideBytes) / 10;
}
