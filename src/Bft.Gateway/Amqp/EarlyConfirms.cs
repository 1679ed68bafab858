using Bft.Client;

namespace Bft.Gateway.Amqp;

/// <summary>G3: the messages of a virtual host that are confirmed and not routed yet. The state's lock guards it.</summary>
internal sealed class EarlyConfirms(HostFeed feed, Hub hub)
{
    /// <summary>A message that takes longer waits for a quorum, and clients must still be able to empty their queues.</summary>
    private const long ShortWaitMs = 2000;

    private readonly List<Confirmed> _highest = []; // bound: one for each stream of the gateway, since a stream is routed in order

    public void Add(CertifiedBatch batch, int index)
    {
        Confirmed message = new(batch, index, hub.Time.MonotonicMs);
        int at = _highest.FindIndex(one => one.Batch.Header.Id == batch.Header.Id);
        if (at < 0)
        {
            _highest.Add(message);
        }
        else if (message.IsAfter(_highest[at]))
        {
            _highest[at] = message;
        }
    }

    public void ForgetRouted() => _highest.RemoveAll(IsRouted);

    /// <summary>Returns a condition that holds when all that is confirmed by now is in its queues.</summary>
    /// <remarks>It also holds while the queues are full, because the caller may be the one who empties them.</remarks>
    /// <param name="isShort">Whether it gives up on a message that is late, which suits a method that only looks.</param>
    public Func<bool> AllRouted(bool isShort)
    {
        Confirmed[] confirmed = [.. _highest];
        return () => feed.Host.Room.IsFull
            || Array.TrueForAll(confirmed, one => IsRouted(one) || (isShort && hub.Time.MonotonicMs - one.AtMs >= ShortWaitMs));
    }

    /// <summary>Waits for <see cref="AllRouted"/>. The caller must not hold the lock.</summary>
    public Task WhenRoutedAsync(bool isShort, CancellationToken cancellationToken) =>
        hub.StateLock.WaitUntilAsync(feed.Progress, hub.StateLock.Locked(() => AllRouted(isShort)), cancellationToken);

    private bool IsRouted(Confirmed message) => feed.HasRouted(message.Batch, message.Index);

    private readonly record struct Confirmed(CertifiedBatch Batch, int Index, long AtMs)
    {
        public bool IsAfter(Confirmed other) =>
            Batch.Sequence > other.Batch.Sequence || (Batch.Sequence == other.Batch.Sequence && Index > other.Index);
    }
}
