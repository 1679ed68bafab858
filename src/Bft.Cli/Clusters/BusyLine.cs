using Bft.Client;
using Bft.Protocol.Membership;

namespace Bft.Cli.Clusters;

/// <summary>What a client has sent and received so far.</summary>
internal readonly record struct Moved(long Bytes, long Batches)
{
    public static Moved By(BftClient client) =>
        new(client.BytesTransferred + client.StoreBytesReported, client.BatchesTransferred);
}

/// <summary>Tells whether batches are still on their way over a slow line, in which case a timeout is postponed.</summary>
/// <param name="limit">The timeout.</param>
/// <param name="committee">A batch that is published goes to each of its members.</param>
internal sealed class BusyLine(TimeSpan limit, Committee committee)
{
    private const double BytesPerSecondMin = 16 * 1024;

    /// <summary>About this many bytes for each witness are counted as sent while they still wait in buffers.</summary>
    private const double BufferedBytes = 256 * 1024;

    /// <summary>Uploads are counted in bursts, so a burst can always pay for a pause of this length.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Faulty witnesses can send junk. Without a verified batch, the timeout is postponed only for this long, or until
    /// so many bytes have moved that the largest batch could have passed twice for each witness.
    /// </summary>
    private static readonly TimeSpan PostponementMax = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(50);

    private Moved _moved;
    private long _bytesAtStart;
    private (TimeSpan Waited, long Bytes) _lastBatch;
    private TimeSpan _waited;
    private TimeSpan _paidUntil;

    /// <summary>A message went through, which explains the bytes so far.</summary>
    public void Restart(Moved moved) =>
        (_moved, _bytesAtStart, _lastBatch, _waited, _paidUntil) = (moved, moved.Bytes, (TimeSpan.Zero, moved.Bytes), TimeSpan.Zero, TimeSpan.Zero);

    /// <param name="waited">The time since the last message.</param>
    /// <param name="moved">All that was sent and received so far.</param>
    public bool IsBusy(TimeSpan waited, Moved moved)
    {
        if (moved.Batches != _moved.Batches)
        {
            _lastBatch = (waited, moved.Bytes);
        }

        TimeSpan from = _paidUntil > _waited ? _paidUntil : _waited;
        TimeSpan paid = from + TimeSpan.FromSeconds((moved.Bytes - _moved.Bytes) / BytesPerSecondMin);
        TimeSpan most = waited + PauseAt((moved.Bytes - _bytesAtStart) / Math.Max(1, waited.TotalSeconds));
        (_moved, _waited, _paidUntil) = (moved, waited, paid < most ? paid : most);
        return waited < _paidUntil
            && (waited - _lastBatch.Waited - limit < PostponementMax
                || moved.Bytes - _lastBatch.Bytes < 2L * committee.Size.Count * committee.Limits.BatchBytesMax);
    }

    /// <summary>Waits for work, but only until the timeout has passed and the line is not busy. Returns whether it has ended.</summary>
    public async Task<bool> WaitAsync(Task work, Func<Moved> moved, TimeProvider time)
    {
        long begun = time.GetTimestamp();
        Restart(moved());
        while (!await work.EndsWithinAsync(Step, time))
        {
            TimeSpan waited = time.GetElapsedTime(begun);
            if (!IsBusy(waited, moved()) && waited > limit)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The end of an upload leaves the buffers unseen, which takes the longer the slower the line is.</summary>
    private TimeSpan PauseAt(double bytesPerSecond)
    {
        double draining = committee.Size.Count * BufferedBytes / Math.Max(BytesPerSecondMin, bytesPerSecond);
        return TimeSpan.FromSeconds(Math.Min(limit.TotalSeconds, Math.Max(Pause.TotalSeconds, draining)));
    }
}
