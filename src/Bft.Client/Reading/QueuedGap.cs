namespace Bft.Client;

/// <summary>A gap that waits for its reader. It grows while it waits, so that a stalled reader collects only one for each stream.</summary>
internal sealed class QueuedGap(SlotsSkipped first)
{
    private SlotsSkipped? _waiting = first;

    /// <summary>Returns false if the reader has taken the gap, or if the next one does not continue it.</summary>
    public bool TryExtend(SlotsSkipped next) =>
        Volatile.Read(ref _waiting) is { } gap && gap.Floor == next.First && gap.IsLost == next.IsLost
        && gap.IsWithheld == next.IsWithheld
        && ReferenceEquals(Interlocked.CompareExchange(ref _waiting, gap with { Floor = next.Floor }, gap), gap);

    /// <summary>Call it once.</summary>
    public SlotsSkipped Take() => Interlocked.Exchange(ref _waiting, null)!;
}
